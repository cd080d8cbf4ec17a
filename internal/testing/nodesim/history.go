package nodesim

import (
	"bytes"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/raftpb"
)

// history records what the members and clients have seen, and checks safety.
type history struct {
	t *testing.T
	// clock orders all events, also those of one instant in virtual time.
	clock atomic.Int64
	// highest is the last index that any member has applied.
	highest atomic.Uint64

	mu       sync.Mutex
	leaders  map[uint64]uint64 // by term
	lastTerm uint64
	entries  map[uint64]*raftpb.Entry // by index
	// settled holds the writes that were applied or refused, by their time of call.
	settled map[int64]bool
	// A write returns when the first member applies it. Writes that no member applies are left out.
	writes []porcupine.Operation
	reads  map[int][]porcupine.Operation // by client
}

func newHistory(t *testing.T) *history {
	return &history{
		t: t, leaders: map[uint64]uint64{}, entries: map[uint64]*raftpb.Entry{},
		settled: map[int64]bool{}, reads: map[int][]porcupine.Operation{},
	}
}

func (h *history) now() int64 { return h.clock.Add(1) }

func (h *history) led(id, term uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if other, known := h.leaders[term]; known && other != id {
		h.t.Errorf("members %d and %d both lead term %d", other, id, term)
	}
	h.leaders[term] = id
	h.lastTerm = max(h.lastTerm, term)
}

func (h *history) lastLeader() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leaders[h.lastTerm]
}

// isWrite reports whether e is a client's write. Its data is its time of call.
func isWrite(e *raftpb.Entry) bool { return e.Type == raftpb.EntryNormal && len(e.Data) > 0 }

func (h *history) applied(e *raftpb.Entry) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if other, known := h.entries[e.Index]; known {
		if other.Term != e.Term || !bytes.Equal(other.Data, e.Data) {
			h.t.Errorf("members apply different entries at %d: %v and %v", e.Index, other, e)
		}
		return
	}
	h.entries[e.Index] = e
	h.highest.Store(e.Index)
	if isWrite(e) {
		call := int64(decode(e.Data))
		h.settle(call)
		count := uint64(len(h.writes) + 1)
		h.writes = append(h.writes, porcupine.Operation{Input: uint64(1), Output: count, Call: call, Return: h.now()})
	}
}

func (h *history) refused(call int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.settle(call)
}

func (h *history) settle(call int64) {
	if h.settled[call] {
		h.t.Errorf("write %d was applied twice, or both applied and refused", call)
	}
	h.settled[call] = true
}

func (h *history) read(client int, call int64, count uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.reads[client] = append(h.reads[client], porcupine.Operation{Input: uint64(0), Output: count, Call: call, Return: h.now()})
}

// counter is the model of the state machine. An operation adds its input, and returns the sum.
var counter = porcupine.Model{
	Init: func() any { return uint64(0) },
	Step: func(state, input, output any) (bool, any) {
		sum := state.(uint64) + input.(uint64)
		return sum == output, sum
	},
}

// checkLinearizable checks one client at a time, because concurrent reads make the search
// exponential. That misses nothing: a write has returned before any client sees it, so each later
// read of another client must see it, too.
func (h *history) checkLinearizable() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for client, reads := range h.reads {
		if !porcupine.CheckOperations(counter, slices.Concat(h.writes, reads)) {
			h.t.Errorf("the reads of client %d are not linearizable", client)
		}
	}
}
