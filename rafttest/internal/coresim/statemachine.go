package coresim

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"
)

// StateMachine is identical to rafttest.StateMachine, because both are aliases of the same unnamed type.
type StateMachine = interface {
	// Apply executes a command and returns its answer.
	Apply(command []byte) (answer []byte)
	// Query answers a question, and does not change the state.
	Query(question []byte) (answer []byte)
	// Snapshot returns the whole state. Equal states must give equal bytes.
	Snapshot() []byte
	// Restore replaces the state with that of a snapshot.
	Restore(snapshot []byte) error
}

// Request identifies a client's command or read. Each client's operations have ascending numbers.
type Request struct {
	Client uint16
	Number uint64 // below 2^48
}

const operationBytes = 8

// AppendTo appends the encoded Request to b. Each proposal and each read begins with these bytes.
func (o Request) AppendTo(b []byte) []byte {
	return binary.BigEndian.AppendUint64(b, uint64(o.Client)<<48|o.Number)
}

// RequestOf splits a proposal into the Request and the command of a client. ok is false for the
// first entry of a leader, which belongs to no client.
func RequestOf(data []byte) (op Request, command []byte, ok bool) {
	if len(data) < operationBytes {
		return Request{}, nil, false
	}
	v := binary.BigEndian.Uint64(data)
	return Request{Client: uint16(v >> 48), Number: v & (1<<48 - 1)}, data[operationBytes:], true
}

// sessions prevents a state machine from applying a command twice. Each client sends one command at
// a time, so it is enough to remember the number of each client's last applied command.
type sessions struct {
	inner StateMachine
	last  []uint64 // by client
}

// apply applies a proposal, unless it is empty or was applied before.
func (s *sessions) apply(data []byte) (op Request, answer []byte, applied bool) {
	op, command, ok := RequestOf(data)
	if !ok {
		return op, nil, false
	}
	last := at(&s.last, uint64(op.Client))
	if op.Number <= *last {
		return op, nil, false
	}
	*last = op.Number
	return op, s.inner.Apply(command), true
}

func (s *sessions) snapshot() []byte {
	b := binary.AppendUvarint(nil, uint64(len(s.last)))
	for _, n := range s.last {
		b = binary.AppendUvarint(b, n)
	}
	return append(b, s.inner.Snapshot()...)
}

var errTruncated = errors.New("rafttest: cannot restore a truncated snapshot: the simulator's own header is incomplete, " +
	"which is not a bug in your state machine; please report it as a bug in the library")

func (s *sessions) restore(b []byte) error {
	s.last = nil
	n, b, err := takeUvarint(b)
	for ; err == nil && n > 0; n-- {
		var v uint64
		v, b, err = takeUvarint(b)
		s.last = append(s.last, v)
	}
	if err != nil {
		return err
	}
	return s.inner.Restore(b)
}

func takeUvarint(b []byte) (v uint64, rest []byte, err error) {
	v, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, errTruncated
	}
	return v, b[n:], nil
}

// registers is the default state machine: a map from keys to values. A command is "key=value", with
// an empty answer. A query is a key, and its answer the value.
type registers map[string]string

// NewRegisters returns the default state machine.
func NewRegisters() StateMachine { return registers{} }

// cutCommand splits a command into key and value. A query has only a key.
func cutCommand(command []byte) (key, value string) {
	key, value, _ = strings.Cut(string(command), "=")
	return key, value
}

func (r registers) Apply(command []byte) []byte {
	key, value := cutCommand(command)
	r[key] = value
	return nil
}

func (r registers) Query(question []byte) []byte { return []byte(r[string(question)]) }

// Snapshot returns the commands that lead to the state, each preceded by its length.
func (r registers) Snapshot() []byte {
	var b []byte
	for _, key := range slices.Sorted(maps.Keys(r)) {
		command := key + "=" + r[key]
		b = append(binary.AppendUvarint(b, uint64(len(command))), command...)
	}
	return b
}

func (r registers) Restore(b []byte) error {
	clear(r)
	for len(b) > 0 {
		n, rest, err := takeUvarint(b)
		if err != nil || n > uint64(len(rest)) {
			return errTruncated
		}
		r.Apply(rest[:n])
		b = rest[n:]
	}
	return nil
}

// Workload mirrors rafttest.Workload, which explains it.
type Workload struct {
	Command  func(r *rand.Rand, number uint64) []byte
	Question func(r *rand.Rand, number uint64) []byte
	Model    porcupine.Model
}

// MaxClients is the largest number of clients in a run with random actions. Client numbers above
// MaxClients are used for the requests in the final check of a schedule.
const MaxClients = 10

// CompleteWorkload returns w, with the default Command and Question if these are not set.
//
// If w is nil, it returns the default workload. If ownMachine is set as well, that workload has no
// Model, because the default Model does not fit a user's state machine. Answers are then not
// checked.
func CompleteWorkload(w *Workload, ownMachine bool) *Workload {
	standard := RegistersWorkload()
	if w == nil {
		if ownMachine {
			standard.Model = porcupine.Model{}
		}
		return standard
	}
	given := *w
	if given.Command == nil {
		given.Command = standard.Command
	}
	if given.Question == nil {
		given.Question = standard.Question
	}
	return &given
}

// RegistersWorkload returns the workload for the default state machine. Clients use only three keys at
// a time, and switch to three new keys after every 64 operations. So the history of each key is short.
func RegistersWorkload() *Workload {
	key := func(r *rand.Rand, number uint64) string { return fmt.Sprintf("k%c%d", 'a'+r.IntN(3), number/64) }
	return &Workload{
		Command:  func(r *rand.Rand, number uint64) []byte { return fmt.Appendf(nil, "%s=%d", key(r, number), number) },
		Question: func(r *rand.Rand, number uint64) []byte { return []byte(key(r, number)) },
		Model:    RegisterModel(),
	}
}
