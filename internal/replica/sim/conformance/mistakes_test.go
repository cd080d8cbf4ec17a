package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/internal/testing/tier"
)

var mistakes = []struct {
	name string
	try  trial
	want cause
	says string
}{
	{"the day in the state", quietly(func(s *plainShop, o order) { s.Marks[o.Item] = int64(time.Now().YearDay()) }).try, clock, "Marks["},
	{"nanoseconds in the state", quietly(func(s *plainShop, o order) { s.Marks[o.Item] = time.Now().UnixNano() }).try, clock, "Marks["},
	{"a deadline of the caller against the clock", plain{onApply: func(_ *plainShop, o order) string {
		return fmt.Sprint(time.Now().After(o.At))
	}}.try, clock, "2201"},
	{"a random number in the state", quietly(func(s *plainShop, o order) { s.Marks[o.Item] = rand.Int64N(100) }).try, chance, "Marks["},
	{"the first key of a map", quietly(func(s *plainShop, _ order) {
		for item := range s.Stock {
			s.Marks[item]++
			return
		}
	}).try, chance, "Marks["},
	{"a panic", quietly(func(*plainShop, order) { panic("sold out") }).try, applyPanics, "sold out"},
	{"a read that creates a key", plain{onRead: func(s *plainShop) { s.Stock["a"] += 0 }}.try, readWrites, `Stock["a"] is 0`},
	{"a read that counts in the state", plain{onRead: func(s *plainShop) { s.Marks["a"]++ }}.try, readWrites, "Marks["},
	{"a missing field that results show", hooks[int]{onApply: func(s *shop[int], _ order) string {
		s.extra++
		return fmt.Sprint(s.extra)
	}}.try, fieldMissing, "shop.extra is unset instead of 1, and it responds to"},
	{"a missing number", quietly(func(s *shop[struct{ sold int }], o order) { s.extra.sold += o.Count }).try, fieldMissing, "shop.extra.sold"},
	{"a missing list", quietly(func(s *shop[[]order], o order) { s.extra = append(s.extra, o) }).try, fieldMissing, "shop.extra[0]"},
	{"a missing time", quietly(func(s *shop[time.Time], o order) { s.extra = o.At }).try, fieldMissing, "shop.extra"},
	{"a missing flag", quietly(func(s *shop[bool], o order) { s.extra = s.extra || o.Count == 4 }).try, fieldMissing, "shop.extra"},
	{"a missing set", hooks[map[string]bool]{
		onNew:   func(s *shop[map[string]bool]) { s.extra = map[string]bool{} },
		onApply: func(s *shop[map[string]bool], o order) string { s.extra[o.Item] = true; return "" },
	}.try, fieldMissing, `shop.extra["`},
	{"a snapshot without one key", plain{onSnapshot: func(_ *plainShop, g *goods) {
		if len(g.Stock) > 1 {
			delete(g.Stock, "a")
		}
	}}.try, stateAltered, `Stock["a"]`},
	{"a shared map", plain{onSnapshot: func(s *plainShop, g *goods) { g.Stock = s.Stock }}.try, snapshotShared, "Stock["},
	{"a shared map that no result shows", plain{
		onApply:    func(s *plainShop, o order) string { s.Marks[o.Item]++; return "" },
		onSnapshot: func(s *plainShop, g *goods) { g.Marks = s.Marks },
	}.try, snapshotShared, "Marks["},
	{"a Restore that keeps a map", plain{onRestore: func(s *plainShop, old goods) { s.Stock = old.Stock }}.try, restoreMerges, "Stock["},
	{"a Restore that keeps a map that no result shows", plain{
		onApply:   func(s *plainShop, o order) string { s.Marks[o.Item]++; return "" },
		onRestore: func(s *plainShop, old goods) { s.Marks = old.Marks },
	}.try, restoreMerges, "Marks["},
	{"a Restore that keeps what New has put in", plain{
		onNew:     func(s *plainShop) { s.Stock["a"] = 7 },
		onRestore: func(s *plainShop, old goods) { s.Stock = old.Stock },
	}.try, restoreMerges, "Stock["},
}

func TestMistakesAreNamedInEveryEncoding(t *testing.T) {
	tier.Slow(t)
	for _, tt := range mistakes {
		for name, format := range encodings {
			t.Run(tt.name+"/"+name, func(t *testing.T) { assertCause(t, tt.try(t, format), tt.want, tt.says) })
		}
	}
}

func TestTypeThatChangesInTheSnapshot(t *testing.T) {
	labels := quietly(func(s *plainShop, o order) { s.Label = o.Count })
	assertCause(t, labels.try(t, encodings["json"]), typeChanges, "the type of shop.goods.Label is float64 instead of int")
	assert.Nil(t, labels.try(t, encodings["gob"]))
}

func TestLocalExcusesAField(t *testing.T) {
	counts := quietly(func(s *shop[struct{ served int }], _ order) { s.extra.served++ })
	assertCause(t, counts.try(t, encodings["json"]), fieldMissing, `add "extra" to Local`)
	for _, name := range []string{"extra", "served", "extra.served"} {
		assert.Nil(t, counts.try(t, encodings["json"], name), name)
	}
	stamps := quietly(func(s *plainShop, o order) { s.Marks[o.Item] = time.Now().UnixNano() })
	for name, format := range encodings {
		assert.Nil(t, stamps.try(t, format, "Marks"), name)
	}
	shown := hooks[int]{onApply: func(s *shop[int], _ order) string { s.extra++; return fmt.Sprint(s.extra) }}
	assertCause(t, shown.try(t, encodings["json"], "extra"), fieldMissing, "responds to")
}

func TestClockIsFoundWithoutABubble(t *testing.T) {
	stamps := quietly(func(s *plainShop, o order) { s.Marks[o.Item] = time.Now().Unix() })
	tester, err := Subject[*plainShop, order, string]{
		New: func(string) *plainShop { return stamps.open(encodings["gob"]) }, Command: randomOrder,
	}.Tester(t.TempDir())
	require.NoError(t, err)
	assertCause(t, tester.Seed(1), clock, "Marks[")
}

// stack is a machine whose Apply a test provides.
type stack[C, R any] struct {
	Items []int
	apply func(*stack[C, R], C) R
}

func (l *stack[C, R]) Apply(c C) R { return l.apply(l, c) }

func (l *stack[C, R]) Snapshot() (func(io.Writer) error, error) {
	items := slices.Clone(l.Items)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(items) }, nil
}

func (l *stack[C, R]) Restore(r io.Reader) error {
	l.Items = nil
	return json.NewDecoder(r).Decode(&l.Items)
}

func tryStack[C, R any](t *testing.T, draw func(*rand.Rand) C, apply func(*stack[C, R], C) R) *Mistake {
	return begin(t, Subject[*stack[C, R], C, R]{
		New: func(string) *stack[C, R] { return &stack[C, R]{Items: []int{0}, apply: apply} }, Command: draw,
	})
}

func TestMemoryOfCommandsAndResults(t *testing.T) {
	digit := func(r *rand.Rand) []byte { return []byte{'1' + byte(r.IntN(9))} }
	assertCause(t, tryStack(t, digit, func(_ *stack[[]byte, int], c []byte) int {
		c[0] -= '0'
		return int(c[0])
	}), commandWritten, "bytes in the log are now")
	assertCause(t, tryStack(t, digit, func(l *stack[[]byte, []int], c []byte) []int {
		l.Items[0] += int(c[0])
		return l.Items
	}), resultShared, "result[0]")
	assert.Nil(t, tryStack(t, digit, func(l *stack[[]byte, []int], c []byte) []int {
		l.Items = append(l.Items, int(c[0]))
		return l.Items // no command changes these elements
	}))
}

func TestCommandThatChangesOnItsWay(t *testing.T) {
	type boxed = map[string]any
	draw := func(r *rand.Rand) boxed { return boxed{"n": 1 + r.IntN(9)} }
	assertCause(t, tryStack(t, draw, func(l *stack[boxed, int], c boxed) int {
		n, _ := c["n"].(int)
		l.Items[0] += n
		return 0
	}), commandChanges, "would be decoded as float64")
	assert.Nil(t, tryStack(t, draw, func(_ *stack[boxed, string], c boxed) string { return fmt.Sprint(c["n"]) }))

	ignore := func(*stack[boxed, int], boxed) int { return 0 }
	for _, value := range []any{"\xff", int64(1<<60 + 1)} {
		assertCause(t, tryStack(t, func(*rand.Rand) boxed { return boxed{"n": value} }, ignore), commandChanges, "cannot be encoded")
	}
}

type refusal struct {
	Code  int
	Stack string
}

func (refusal) Error() string { return "refused" }

func TestEqualComparesMeaningsAndWhereNamesThePlace(t *testing.T) {
	type (
		node struct {
			next *node
			n    int
		}
		outcome struct {
			error
			n int
		}
		envelope struct {
			*wrapperspb.Int64Value
			n int
		}
	)
	cycle := func(n int) *node {
		first := &node{next: &node{n: n}}
		first.next.next = first
		return first
	}
	encoded := wrapperspb.Int64(1)
	proto.Size(encoded)
	at, long := time.Unix(1_700_000_000, 0).UTC(), strings.Repeat("a", 300)
	elsewhere := at.In(time.FixedZone("CET", 3600))
	for _, tt := range []struct {
		name       string
		want, have any
		where      string // "" for equal values
	}{
		{"nil and empty", goods{Label: []int{}}, goods{Stock: map[string]int{}, Label: []int(nil)}, ""},
		{"NaN", map[float64]float64{math.NaN(): math.NaN()}, map[float64]float64{math.NaN(): math.NaN()}, ""},
		{"one instant", map[time.Time]time.Time{at: at}, map[time.Time]time.Time{elsewhere: elsewhere}, ""},
		{"an encoded message", encoded, wrapperspb.Int64(1), ""},
		{"stacks", refusal{Stack: "a"}, refusal{Stack: "b"}, ""},
		{"errors with one message", refusal{}, errors.New("refused"), ""},
		{"two instants", at, at.Add(1), "20.000000001Z instead of"},
		{"two messages", encoded, wrapperspb.Int64(2), "value.Value is 2 instead of 1"},
		{"a field beside a message", envelope{encoded, 1}, envelope{encoded, 2}, "value.n is 2"},
		{"two errors", errors.New("a"), errors.New("b"), `"b" instead of "a"`},
		{"the codes of errors", refusal{Code: 1}, refusal{Code: 2}, "value.Code is 2"},
		{"a field beside a nil error", outcome{n: 1}, outcome{n: 2}, "value.n is 2"},
		{"types", 1, 1.0, "value.(type) is float64 instead of int"},
		{"a nil pointer", nil, (*node)(nil), "is a *conformance.node instead of nil"},
		{"long texts", long + "b", long + "c", `ac" instead of ...a`},
		{"long lists", append(make([]int, 3000), 1), append(make([]int, 3000), 2), "value[3000] is 2"},
		{"a missing key", map[string]int{"a": 0}, map[string]int{}, `value["a"] is unset instead of 0`},
		{"an extra key", map[string]int{}, map[string]int{"a": 0}, `value["a"] is 0 instead of unset`},
		{"cycles", cycle(1), cycle(2), "value.next.n is 2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Equal(t, tt.where == "", Equal(tt.want, tt.have))
			assert.Contains(t, Where(tt.want, tt.have), tt.where)
		})
	}
}

func TestMistakeOfSharedStateIsNamed(t *testing.T) {
	last, only := 0, plain{}.open(encodings["json"])
	numbers := plain{onApply: func(*plainShop, order) string { last++; return fmt.Sprint(last) }}
	for _, tt := range []struct {
		name   string
		create func(string) *plainShop
		want   cause
		says   string
	}{
		{"a global variable", func(string) *plainShop { return numbers.open(encodings["json"]) }, chance, "state that its copies share"},
		{"one machine", func(string) *plainShop { return only }, sameMachine, "two calls return the same"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tester, err := Subject[*plainShop, order, string]{New: tt.create, Command: randomOrder}.Tester(t.TempDir())
			require.NoError(t, err)
			assertCause(t, tester.Seed(1), tt.want, tt.says)
			assertCause(t, tester.Begin(t), tt.want, tt.says)
		})
	}
}

// lockedShop never releases the lock that Snapshot takes.
type lockedShop struct{ *plainShop }

func (s lockedShop) Snapshot() (func(io.Writer) error, error) {
	defer s.mu.Lock()
	return s.plainShop.Snapshot()
}

func TestMistakeOfAKeptLockIsNamed(t *testing.T) {
	tier.Long(t)
	create := func(string) lockedShop { return lockedShop{plain{}.open(encodings["json"])} }
	assertCause(t, begin(t, Subject[lockedShop, order, string]{New: create, Command: randomOrder}), lockKept, "still block")
}

func TestMistakeOfAGlobalMapIsNotBlamedOnTheClock(t *testing.T) {
	stock := map[string]int{}
	global := plain{
		onNew:     func(s *plainShop) { s.Stock = stock },
		onRestore: func(s *plainShop, _ goods) { clear(stock); s.Stock = stock },
	}
	assertCause(t, global.try(t, encodings["json"]), stateShared, "after another one")
}
