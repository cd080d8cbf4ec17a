//go:build slow

package conformance

import (
	"container/list"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
)

type (
	// helpers are fields that hold no state.
	helpers struct {
		log     *slog.Logger
		out     *strings.Builder
		changed chan struct{}
		notify  func()
		recent  *list.List
		started time.Time
		id      uint64
		latest  time.Time
		took    time.Duration
	}
	tagged struct {
		Served int `json:"-"`
	}
	// ring holds the last three marks, from the position head on.
	ring struct {
		slots [3]int64
		head  int
	}
)

var everyShop atomic.Int64

var correct = map[string]trial{
	"no extras": plain{}.try,
	"helpers": hooks[helpers]{
		onNew: func(s *shop[helpers]) {
			out := &strings.Builder{}
			s.extra = helpers{
				log: slog.New(slog.NewTextHandler(out, nil)), out: out, changed: make(chan struct{}), notify: func() {},
				recent: list.New(), started: time.Now(), id: rand.Uint64(),
			}
		},
		onApply: func(s *shop[helpers], o order) string {
			x := &s.extra
			x.log.Info("order", "item", o.Item)
			close(x.changed)
			x.recent.PushBack(o)
			x.changed, x.latest, x.took = make(chan struct{}), time.Now(), x.took+time.Since(x.started)
			return ""
		},
	}.try,
	"a counter of reads":     hooks[atomic.Int64]{onRead: func(s *shop[atomic.Int64]) { s.extra.Add(1) }}.try,
	"a counter of snapshots": hooks[int]{onSnapshot: func(s *shop[int], _ *goods) { s.extra++ }}.try,
	"a counter for all machines": hooks[*atomic.Int64]{
		onNew:   func(s *shop[*atomic.Int64]) { s.extra = &everyShop },
		onApply: func(s *shop[*atomic.Int64], _ order) string { s.extra.Add(1); return "" },
	}.try,
	"metrics by name": quietly(func(s *shop[struct{ orderStats int }], _ order) { s.extra.orderStats++ }).try,
	"metrics by tag":  quietly(func(s *shop[tagged], _ order) { s.extra.Served++ }).try,
	"a lazy setup":    quietly(func(s *shop[[]int], _ order) { s.extra = []int{1, 2, 3} }).try,
	"a cache for reads": hooks[[]string]{
		onRead:    func(s *shop[[]string]) { s.extra = s.items() },
		onApply:   func(s *shop[[]string], _ order) string { s.extra = nil; return "" },
		onRestore: func(s *shop[[]string], _ goods) { s.extra = nil },
	}.try,
	"a cache for commands": hooks[[]string]{
		onApply: func(s *shop[[]string], o order) string {
			if s.extra == nil || o.Count == 0 || s.Stock[o.Item] == o.Count {
				s.extra = s.items()
			}
			return fmt.Sprint(s.extra)
		},
		onRestore: func(s *shop[[]string], _ goods) { s.extra = nil },
	}.try,
	"a read that uses the clock": hooks[bool]{onRead: func(s *shop[bool]) { s.extra = time.Now().Year() > 2100 }}.try,
	"nil for empty": plain{
		onNew:   func(s *plainShop) { s.Marks = nil },
		onApply: func(s *plainShop, _ order) string { s.Marks = nil; return "" },
		onRead:  func(s *plainShop) { s.Marks = map[string]int64{} },
		onSnapshot: func(_ *plainShop, g *goods) {
			if len(g.Marks) == 0 && len(g.Stock)%2 == 0 {
				g.Marks = nil
			}
		},
	}.try,
	"a ring buffer": hooks[ring]{
		onApply: func(s *shop[ring], o order) string {
			r := &s.extra
			if len(s.Marks) > 0 { // from Restore
				r.slots, r.head = [3]int64{s.Marks["0"], s.Marks["1"], s.Marks["2"]}, 0
				clear(s.Marks)
			}
			oldest := r.slots[r.head]
			r.slots[r.head], r.head = int64(o.Count), (r.head+1)%3
			return fmt.Sprint(oldest)
		},
		onSnapshot: func(s *shop[ring], g *goods) {
			for i := 0; i < 3 && len(s.Marks) == 0; i++ {
				g.Marks[fmt.Sprint(i)] = s.extra.slots[(s.extra.head+i)%3]
			}
		},
	}.try,
}

func TestCorrectMachinesPass(t *testing.T) {
	tier.Slow(t)
	for name, try := range correct {
		for encoded, format := range encodings {
			t.Run(name+"/"+encoded, func(t *testing.T) { assert.Nil(t, try(t, format)) })
		}
	}
}

func TestLargeStatePasses(t *testing.T) {
	large := plain{onNew: func(s *plainShop) {
		for i := range 8000 {
			s.Marks[fmt.Sprint("article", i)] = 1
		}
	}}
	tester, _ := Subject[*plainShop, order, string]{
		New: func(string) *plainShop { return large.open(encodings["gob"]) }, Command: randomOrder,
	}.Tester(t.TempDir())
	assert.Nil(t, orRecord(t, tester, tester.Seed(2)))
	assert.True(t, tester.large)
}

// actor is a shop whose goroutine applies the commands, and writes to a map between them.
type actor struct {
	*plainShop
	requests chan func()
	ticks    map[int]int
	stop     context.CancelFunc
}

func startActor(ctx context.Context, h plain) *actor {
	a := &actor{plainShop: h.open(encodings["gob"]), requests: make(chan func()), ticks: map[int]int{}}
	ctx, a.stop = context.WithCancel(ctx)
	go func() {
		ticker := time.NewTicker(5 * time.Millisecond)
		defer ticker.Stop()
		for {
			select {
			case f := <-a.requests:
				f()
			case <-ticker.C:
				a.ticks[len(a.ticks)%8]++
			case <-ctx.Done():
				return
			}
		}
	}()
	return a
}

func (a *actor) Apply(o order) string {
	reply := make(chan string)
	a.requests <- func() { reply <- a.plainShop.Apply(o) }
	return <-reply
}

type closingActor struct{ *actor }

func (a closingActor) Close() error { a.stop(); return nil }

func TestMachinesWithGoroutines(t *testing.T) {
	closing := func(t *testing.T, h plain) *Mistake {
		return begin(t, Subject[closingActor, order, string]{
			New: func(string) closingActor { return closingActor{startActor(t.Context(), h)} }, Command: randomOrder,
		})
	}
	t.Run("that Close ends", func(t *testing.T) { assert.Nil(t, closing(t, plain{})) })
	t.Run("that the test ends", func(t *testing.T) {
		assert.Nil(t, begin(t, Subject[*actor, order, string]{
			New: func(string) *actor { return startActor(t.Context(), plain{}) }, Command: randomOrder,
		}))
	})
	t.Run("and a clock", func(t *testing.T) {
		expires := plain{onApply: func(_ *plainShop, o order) string { return fmt.Sprint(time.Now().After(o.At)) }}
		assertCause(t, closing(t, expires), clock, "2201")
	})
}

func TestChecksWorkInsideABubble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { assert.Nil(t, plain{}.try(t, encodings["json"])) })
}
