package rafttest_test

import (
	"bytes"
	"encoding/base64"
	"encoding/gob"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/rafttest"
)

// largeValue is the size of the largest values. A message or a snapshot with one exceeds the common limits of 64 KiB
// and 1 MiB. Raise it to 4<<20 to exceed the default of gRPC too. The time of a run grows with it.
const largeValue = 1 << 20

// storeWorkload has these calls. Each command returns the key's previous value, and a question is a key.
//
//	add KEY        adds 1 to a counter, which shows a command that is lost or applied twice
//	delete KEY     shows a snapshot that is merged into the old state
//	put KEY VALUE  sets a large value, which shows limits on sizes
func storeWorkload() *rafttest.Workload {
	return &rafttest.Workload{
		Command: func(r *rand.Rand, number uint64) []byte {
			verb, key := chooseCall(r, number)
			if verb != "put" {
				return []byte(verb + " " + key)
			}
			random := make([]byte, largeValue*3/4+1) // so that compression gains little
			_, _ = rand.NewChaCha8([32]byte{byte(number), byte(number >> 8), byte(number >> 16)}).Read(random)
			return base64.StdEncoding.AppendEncode([]byte("put "+key+" "), random)
		},
		// To read back a write, Question gets the same random numbers as Command. So both draw the key in the same way.
		Question: func(r *rand.Rand, number uint64) []byte {
			_, key := chooseCall(r, number)
			return []byte(key)
		},
		Model: porcupine.Model{Partition: partitionByKey, Init: func() any { return "" }, Step: stepOfKey},
	}
}

// chooseCall moves on to a new counter as the numbers grow, because a long history of one key is slow to check.
func chooseCall(r *rand.Rand, number uint64) (verb, key string) {
	current := number / 24
	switch n := r.IntN(32); {
	case n == 0:
		return "put", "large" // it is never deleted, so all later snapshots are large too
	case n <= 6:
		return "delete", fmt.Sprint("k", current-min(current, r.Uint64N(4))) // a lagging member may still have an older key
	}
	return "add", fmt.Sprint("k", current)
}

func parseCommand(command []byte) (verb, key string, value []byte) {
	words := append(bytes.SplitN(command, []byte(" "), 3), nil, nil)
	return string(words[0]), string(words[1]), words[2]
}

// partitionByKey lets the checker treat each key alone. So the Model's state is the value of one key.
func partitionByKey(history []porcupine.Operation) [][]porcupine.Operation {
	byKey := map[string][]porcupine.Operation{}
	for _, op := range history {
		in := op.Input.(rafttest.Operation)
		_, key, _ := parseCommand(in.Data)
		if in.Read {
			key = string(in.Data)
		}
		byKey[key] = append(byKey[key], op)
	}
	return slices.Collect(maps.Values(byKey))
}

// stepOfKey reports whether a call may have this answer in this state, and returns the next state.
func stepOfKey(state, input, output any) (fits bool, next any) {
	value, in, answer := state.(string), input.(rafttest.Operation), output.([]byte)
	if in.Read {
		return string(answer) == value, value
	}
	// The answer is nil if the outcome is unknown, as after a timeout. Then any answer fits, and the Model applies the
	// command as usual. If it was lost in fact, the checker puts it after all other calls.
	fits = answer == nil || string(answer) == value
	switch verb, _, argument := parseCommand(in.Data); verb {
	case "add":
		return fits, increment(value)
	case "put":
		return fits, summarize(argument)
	}
	return fits, ""
}

func increment(counter string) string {
	n, _ := strconv.Atoi(counter) // a missing counter is 0
	return strconv.Itoa(n + 1)
}

// summarize keeps large values out of the answers, which a run holds until its end.
func summarize(value []byte) string {
	if len(value) <= 20 {
		return string(value)
	}
	return fmt.Sprintf("%d bytes, checksum %08x", len(value), crc32.ChecksumIEEE(value))
}

// store is a state machine for storeWorkload. For your own, translate the calls in Process.Do and Process.Query.
type store struct{ values map[string][]byte }

func newStore() *store { return &store{values: map[string][]byte{}} }

func (s *store) Apply(command []byte) []byte {
	verb, key, value := parseCommand(command)
	previous := s.Query([]byte(key))
	switch verb {
	case "add":
		s.values[key] = []byte(increment(string(previous)))
	case "put":
		s.values[key] = value
	case "delete":
		delete(s.values, key)
	}
	return previous
}

func (s *store) Query(key []byte) []byte { return []byte(summarize(s.values[string(key)])) }

type keyValue struct {
	Key   string
	Value []byte
}

func (s *store) Snapshot() []byte {
	var pairs []keyValue
	for _, key := range slices.Sorted(maps.Keys(s.values)) {
		pairs = append(pairs, keyValue{Key: key, Value: s.values[key]})
	}
	var snapshot bytes.Buffer
	_ = gob.NewEncoder(&snapshot).Encode(pairs) // it cannot fail for this type
	return snapshot.Bytes()
}

func (s *store) Restore(snapshot []byte) error {
	var pairs []keyValue
	if err := gob.NewDecoder(bytes.NewReader(snapshot)).Decode(&pairs); err != nil {
		return err
	}
	clear(s.values)
	for _, pair := range pairs {
		s.values[pair.Key] = pair.Value
	}
	return nil
}

// This Workload has counters, deletions and large values, so it finds bugs that the default one hides.
// Copy it, and pass it to your test:
//
//	rafttest.Program{Start: startMyMember, Workload: storeWorkload()}.Check(t, 4)
//
// Here, its Model judges a few calls of its state machine.
func ExampleWorkload() {
	model, machine := storeWorkload().Model, newStore()
	var history []porcupine.Operation
	record := func(in rafttest.Operation, answer []byte) {
		now := int64(2 * len(history))
		history = append(history, porcupine.Operation{Input: in, Output: answer, Call: now, Return: now + 1})
		fmt.Printf("%.14s = %q, linearizable: %t\n", in.Data, answer, porcupine.CheckOperations(model, history))
	}
	for _, command := range []string{"add k0", "add k0", "delete k0", "put large " + strings.Repeat("x", largeValue), "add k0"} {
		record(rafttest.Operation{Data: []byte(command)}, machine.Apply([]byte(command)))
	}
	record(rafttest.Operation{Read: true, Data: []byte("large")}, machine.Query([]byte("large")))

	machine.Apply([]byte("add k0")) // a bug applies the last command again
	record(rafttest.Operation{Read: true, Data: []byte("k0")}, machine.Query([]byte("k0")))
	// Output:
	// add k0 = "", linearizable: true
	// add k0 = "1", linearizable: true
	// delete k0 = "2", linearizable: true
	// put large xxxx = "", linearizable: true
	// add k0 = "", linearizable: true
	// large = "1048576 bytes, checksum 153b9c32", linearizable: true
	// k0 = "2", linearizable: false
}
