package explore

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/marks"
)

type explorer struct {
	pools
	model  *Model
	setup  coresim.Setup
	size   int
	budget [expenses]int
	table  table
	// start is the cluster in the first state.
	start *coresim.Cluster
	// skipped are the actions on the way there that were impossible. Our own models have none.
	skipped []string
	first   chunk
	// levels holds the nodes, grouped by their distance from the first state. Each node stores the
	// key of the move that leads to it. When a rule is broken, the search follows these keys back
	// to the first state.
	levels []level

	// If keepLateMessages is set, messages that can have no effect stay on their links. Otherwise
	// worker.absorb delivers them at once.
	keepLateMessages bool

	started       time.Time
	states, moved atomic.Uint64
	left          atomic.Uint64
	depth         atomic.Int64
	workers       []*worker
}

// level holds all nodes that the search reaches with the same number of moves.
type level struct {
	chunks []chunk
	// first is the number of the first node of the level. Nodes are numbered from 1.
	first uint64
}

// chunk holds some nodes of a level. Node first+i is encoded at words[starts[i]:], and keys[i] is
// the key of the move that leads to it.
type chunk struct {
	words  []uint32
	starts []uint32
	keys   []uint64
	first  uint64
}

const chunkNodes = 512

// A key identifies a move. Its low keyMoves bits are the index of the move among the moves of its
// node, and the higher bits are the number of that node.
//
// If several moves lead to the same state, the search stores the one with the smallest key. This
// makes the result independent of which worker finds the state first.
const keyMoves = 10

func keyOf(number uint64, move int) uint64 { return number<<keyMoves | uint64(move) }

func (ch *chunk) add(n *node, size int, key uint64) {
	ch.starts = append(ch.starts, uint32(len(ch.words)))
	ch.words = n.append(ch.words, size)
	ch.keys = append(ch.keys, key)
}

func (ch *chunk) node(i int, size int, to *node) { to.read(ch.words[ch.starts[i]:], size) }

func (x *explorer) search(ctx context.Context) Exploration {
	x.started = time.Now()
	if v := x.start.Violation; v != nil {
		e := x.report()
		e.Violation, e.Schedule = v, x.schedule(v, x.start.Actions)
		return e
	}
	stop := x.tellProgress()
	defer stop()
	var broken *broken
	for {
		at := &x.levels[len(x.levels)-1]
		broken = x.expand(ctx, at)
		if broken != nil || x.left.Load() == 0 || ctx.Err() != nil || x.full() {
			break
		}
		x.depth.Add(1)
	}
	stop()
	e := x.report()
	e.Marks = marks.NewMarks()
	for _, w := range x.workers {
		e.Marks.Add(w.marks)
	}
	if broken != nil {
		x.explain(broken, &e)
	}
	return e
}

func (x *explorer) full() bool {
	return x.model.MostStates > 0 && x.states.Load() >= x.model.MostStates
}

// tellProgress calls Model.Progress once a second, until the caller calls the returned function.
func (x *explorer) tellProgress() (stop func()) {
	if x.model.Progress == nil {
		return func() {}
	}
	done := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		notify.Every(done, time.Second, func() { x.model.Progress(x.report()) })
	})
	return sync.OnceFunc(func() {
		close(done)
		wg.Wait()
	})
}

func (x *explorer) report() Exploration {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	r := Exploration{
		Model: x.model.Name, States: x.states.Load(), Moves: x.moved.Load(), Depth: int(x.depth.Load()),
		Left: x.left.Load(), Elapsed: time.Since(x.started), Memory: mem.HeapInuse,
	}
	r.Rate = float64(r.States) / r.Elapsed.Minutes()
	return r
}

// broken is a move that breaks a rule.
type broken struct {
	key       uint64
	violation *coresim.Violation
}

// expand tries all moves from the nodes of a level, and stores the new nodes as the next level.
//
// If some moves break a rule, expand returns the one with the smallest key, and the next level may
// be incomplete. Otherwise it returns nil.
func (x *explorer) expand(ctx context.Context, at *level) *broken {
	results := make([][]chunk, len(at.chunks))
	var next, worst atomic.Int64
	worst.Store(int64(len(at.chunks)))
	var mu sync.Mutex
	var least *broken
	var wg sync.WaitGroup
	for _, w := range x.workers {
		wg.Go(func() {
			w.growMemo()
			for {
				k := next.Add(1) - 1
				if k >= int64(len(at.chunks)) || k > worst.Load() || ctx.Err() != nil {
					return
				}
				var found *broken
				results[k], found = w.expand(at, &at.chunks[k])
				mu.Lock()
				if found != nil && (least == nil || found.key < least.key) {
					least = found
					worst.Store(k)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	x.appendLevel(at, results)
	return least
}

// appendLevel numbers the nodes that were reached from at, and stores them as the next level.
// It frees the states of at.
func (x *explorer) appendLevel(at *level, results [][]chunk) {
	last := &at.chunks[len(at.chunks)-1]
	number := last.first + uint64(len(last.keys))
	for i := range at.chunks {
		at.chunks[i].words, at.chunks[i].starts = nil, nil
	}
	grown := level{first: number}
	for _, chunks := range results {
		for _, ch := range chunks {
			ch.first = number
			number += uint64(len(ch.keys))
			grown.chunks = append(grown.chunks, ch)
		}
	}
	x.levels = append(x.levels, grown)
}

// expand tries all moves from the nodes of a chunk. It returns the new nodes, and the first move
// that breaks a rule, or nil.
func (w *worker) expand(at *level, ch *chunk) (grown []chunk, found *broken) {
	var n, to node
	var out chunk
	var states, moved, done uint64
	for i, key := range ch.keys {
		ch.node(i, w.size, &n)
		if !w.table.holds(w.fingerprint(&n), key) {
			continue // a move with a smaller key leads to the same state
		}
		done++
		w.moved = w.moves(&n, w.moved[:0])
		if len(w.moved) >= 1<<keyMoves {
			panic("rafttest: a state has more transitions than Explore supports: lower the Model's Budget")
		}
		for k := range w.moved {
			key := keyOf(ch.first+uint64(i), k)
			changed, violation := w.make(&n, &w.moved[k], &to)
			if violation != nil {
				if found == nil {
					found = &broken{key: key, violation: violation}
				}
				continue
			}
			if !changed {
				continue
			}
			moved++
			added, better := w.table.offer(w.fingerprint(&to), key, keyOf(at.first, 0))
			if added {
				states++
			}
			if better {
				out.add(&to, w.size, key)
			}
		}
		if len(out.keys) >= chunkNodes {
			grown = append(grown, out)
			out = chunk{}
		}
	}
	w.states.Add(states)
	w.explorer.moved.Add(moved)
	w.left.Add(states - done)
	if len(out.keys) > 0 {
		grown = append(grown, out)
	}
	return grown, found
}
