// Package raftfsm runs an unmodified hashicorp/raft FSM on package replica:
//
//	member, err := replica.Open(ctx, cfg, raftfsm.New(fsm))
//	...
//	result, err := member.Do(ctx, raftfsm.NewCommand(data))
//
// See docs/move/moving.md for how to migrate.
package raftfsm

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raft/raft/internal/replica/codec"
	"github.com/raft/raft/replica"
)

// mark begins the commands and snapshots of this wrapper. Those of the FSM must not begin with it.
const mark = "\xff\x00wrapped FSM 1\n"

// formerOffset is the constant that the former wrapper, from the manual of 0.6, added to each index.
const formerOffset = 1 << 40

// Member is the type that replica.Open returns for a [Machine].
type Member = replica.Member[*Machine, Command, any]

// Command is a command for the wrapped FSM, which receives Data as raft.Log.Data and Time as raft.Log.AppendedAt.
// Create one with [NewCommand].
type Command struct {
	Data []byte
	Time int64 // in Unix nanoseconds
	// Former marks a stored command that has no header and no Time, as the wrapper of 0.6 wrote it.
	// It exists so that such logs replay. Leave it false in new commands.
	Former bool
}

// NewCommand returns a command with the given data and the current time.
func NewCommand(data []byte) Command { return Command{Data: data, Time: time.Now().UnixNano()} }

// MarshalBinary implements encoding.BinaryMarshaler. It fails if the result would exceed the limit of a command, 16 MiB.
func (c Command) MarshalBinary() ([]byte, error) {
	size := len(c.Data)
	if !c.Former {
		size += len(mark) + 8
	}
	if err := codec.CheckSize(size); err != nil {
		return nil, err
	}
	if c.Former {
		return bytes.Clone(c.Data), nil
	}
	header := binary.BigEndian.AppendUint64([]byte(mark), uint64(c.Time))
	return append(header, c.Data...), nil
}

// UnmarshalBinary implements encoding.BinaryUnmarshaler.
func (c *Command) UnmarshalBinary(encoded []byte) error {
	rest, marked := bytes.CutPrefix(bytes.Clone(encoded), []byte(mark))
	if !marked {
		*c = Command{Data: rest, Former: true}
		return nil
	}
	if len(rest) < 8 {
		return io.ErrUnexpectedEOF
	}
	*c = Command{Data: rest[8:], Time: int64(binary.BigEndian.Uint64(rest))}
	return nil
}

// Progress is the bookkeeping that keeps the indexes and terms seen by the FSM increasing when its state moves to a
// new cluster, whose log starts over. It is part of the replicated state, so a command gets the same index and term
// on every member and in every replay.
//
// Progress stays zero until [Move] is called, or a command without Former is applied. Until then, stored commands
// with Former get the indexes and terms that the wrapper of 0.6 gave them.
type Progress struct {
	Offset  replica.Position // added to a log entry's index and term before the FSM sees them
	Last    replica.Position // upper bound on the indexes and terms that the FSM has seen
	LogTerm uint64           // the last command's term in the log
	Time    int64            // the last command's Time
}

func (p Progress) begun() bool { return p != Progress{} }

// orDefault replaces a zero progress by one above all positions that the former wrapper can have passed.
//
// The state may also come from a snapshot without a header, and have positions that began at an earlier default.
// So the default grows with the clock, faster than a log does. logged is the length of the log so far.
func (p Progress) orDefault(now time.Time, logged uint64) Progress {
	if p.begun() {
		return p
	}
	p = progressAfter(replica.Position{
		Index: 2*formerOffset + uint64(max(0, now.UnixMicro())),
		Term:  formerOffset + uint64(max(0, now.UnixMilli())),
	})
	p.Offset.Index -= logged // otherwise the indexes would run ahead of the clock
	return p
}

func progressAfter(last replica.Position) Progress { return Progress{Offset: last, Last: last} }

// next returns the progress after a command.
func (p Progress) next(at replica.Position, c Command) Progress {
	p.Last.Index = max(p.Last.Index+1, p.Offset.Index+at.Index)
	if at.Term != p.LogTerm {
		p.Last.Term = max(p.Last.Term+1, p.Offset.Term+at.Term)
		p.LogTerm = at.Term
	}
	if !c.Former {
		p.Time = c.Time
	}
	return p
}

// writeProgress writes the header of a snapshot. A zero progress has none, like a stored snapshot of the former wrapper.
func writeProgress(w io.Writer, p Progress) error {
	if !p.begun() {
		return nil
	}
	if _, err := io.WriteString(w, mark); err != nil {
		return err
	}
	return binary.Write(w, binary.BigEndian, p)
}

func readProgress(r *bufio.Reader) (p Progress, err error) {
	start, err := r.Peek(len(mark))
	if err != nil && !errors.Is(err, io.EOF) {
		return p, err
	}
	if string(start) != mark {
		return p, nil
	}
	if _, err := r.Discard(len(mark)); err != nil {
		return p, err
	}
	err = binary.Read(r, binary.BigEndian, &p)
	return p, err
}

// Machine adapts an unmodified hashicorp/raft FSM to replica.Machine. To add methods, such as those of
// replica.Persistent, embed a *Machine.
type Machine struct {
	fsm      raft.FSM
	progress Progress

	at        replica.Position
	changed   bool       // Apply, Restore or Resume has run
	capturing sync.Mutex // an FSM expects one call of Snapshot at a time
	sinkIDs   *sinkIDs
}

// New wraps an FSM. A raft.BatchingFSM gets its commands through ApplyBatch, one at a time.
// To have its Apply called instead, pass struct{ raft.FSM }{fsm}.
func New(fsm raft.FSM) *Machine { return &Machine{fsm: fsm, sinkIDs: &sinkIDs{}} }

// WrappedFSM returns the argument of [New]. With it, replica.Open notices an FSM that is a replica.Persistent or a
// replica.Digester, although the state machine is not.
func (m *Machine) WrappedFSM() any { return m.fsm }

// Progress returns the wrapper's index and term bookkeeping. If your type embeds Machine and implements
// replica.Persistent, its Commit must store this value with the state. Pass it to [Machine.Resume] after a restart.
func (m *Machine) Progress() Progress { return m.progress }

// Resume restores the [Progress] that a replica.Persistent state machine stored in its last Commit. Call it from
// your Applied method, unless Applied returns 0.
func (m *Machine) Resume(p Progress) {
	m.progress = p
	m.changed = true
}

// At implements replica.Positioned.
func (m *Machine) At(p replica.Position) { m.at = p }

// Apply implements replica.Machine.
func (m *Machine) Apply(c Command) any {
	m.changed = true
	if c.Former && !m.progress.begun() {
		return m.deliver(&raft.Log{Index: formerOffset + m.at.Index, Term: m.at.Term, Data: c.Data})
	}
	m.progress = m.progress.orDefault(time.Unix(0, c.Time), m.at.Index).next(m.at, c)
	return m.deliver(&raft.Log{
		Index:      m.progress.Last.Index,
		Term:       m.progress.Last.Term,
		AppendedAt: time.Unix(0, m.progress.Time).UTC(),
		Data:       c.Data,
	})
}

// deliver passes an entry to the FSM. Like hashicorp/raft, it never calls the Apply of a BatchingFSM.
func (m *Machine) deliver(entry *raft.Log) any {
	batcher, ok := m.fsm.(raft.BatchingFSM)
	if !ok {
		return m.fsm.Apply(entry)
	}
	results := batcher.ApplyBatch([]*raft.Log{entry})
	if len(results) != 1 {
		panic(fmt.Sprintf("raftfsm: ApplyBatch returned %d results for one command", len(results)))
	}
	return results[0]
}

// Restore implements replica.Machine.
func (m *Machine) Restore(r io.Reader) error {
	buffered := bufio.NewReader(r)
	p, err := readProgress(buffered)
	if err != nil {
		return err
	}
	m.changed = true
	m.progress = p
	return m.fsm.Restore(io.NopCloser(buffered))
}

// Snapshot implements replica.Machine.
func (m *Machine) Snapshot() (func(io.Writer) error, error) {
	p := m.progress
	snapshot, err := m.capture()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		defer snapshot.Release()
		if err := writeProgress(w, p); err != nil {
			return err
		}
		id := m.sinkIDs.acquire(p)
		defer m.sinkIDs.release(id)
		return persist(snapshot, w, id)
	}, nil
}

func (m *Machine) capture() (raft.FSMSnapshot, error) {
	m.capturing.Lock()
	defer m.capturing.Unlock()
	return m.fsm.Snapshot()
}
