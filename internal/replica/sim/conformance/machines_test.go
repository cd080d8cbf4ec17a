package conformance

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

// order is a command. Its Count is added to the stock of an item. A Count of 0 drops the item.
type order struct {
	Item  string
	Count int
	At    time.Time
}

func randomOrder(r *rand.Rand) order {
	return order{Item: string(rune('a' + r.IntN(5))), Count: r.IntN(5), At: time.Date(2020, 1, 1, 0, 0, r.IntN(60), 0, time.UTC)}
}

// goods is the part of a shop that its snapshot holds.
type goods struct {
	Stock map[string]int
	Marks map[string]int64 // no result shows them
	Label any
}

func newGoods() goods { return goods{Stock: map[string]int{}, Marks: map[string]int64{}} }

func (g goods) clone() goods {
	g.Stock, g.Marks = maps.Clone(g.Stock), maps.Clone(g.Marks)
	return g
}

// fileFormat writes and reads goods. Reading adds to what is there.
type fileFormat struct {
	write func(io.Writer, goods) error
	read  func(io.Reader, *goods) error
}

var encodings = map[string]fileFormat{
	"json": {
		func(w io.Writer, g goods) error { return json.NewEncoder(w).Encode(g) },
		func(r io.Reader, g *goods) error { return json.NewDecoder(r).Decode(g) },
	},
	"gob": {
		func(w io.Writer, g goods) error { return gob.NewEncoder(w).Encode(g) },
		func(r io.Reader, g *goods) error { return gob.NewDecoder(r).Decode(g) },
	},
	"lines": {writeLines, readLines},
}

// writeLines writes a header with the time, and then the entries in the order of the maps.
func writeLines(w io.Writer, g goods) error {
	var b bytes.Buffer
	fmt.Fprintln(&b, "taken at", time.Now().Unix())
	for item, n := range g.Stock {
		fmt.Fprintln(&b, "stock", item, n)
	}
	for item, n := range g.Marks {
		fmt.Fprintln(&b, "mark", item, n)
	}
	_, err := b.WriteTo(w)
	return err
}

func readLines(r io.Reader, g *goods) error {
	for {
		var kind, item string
		var n int64
		if _, err := fmt.Fscanln(r, &kind, &item, &n); err != nil {
			return nil
		}
		switch kind {
		case "stock":
			g.Stock[item] = int(n)
		case "mark":
			g.Marks[item] = n
		}
	}
}

// shop is a correct machine until a test gives it hooks. X holds fields that no snapshot has.
type shop[X any] struct {
	mu sync.Mutex
	goods
	extra X
	hooks[X]
	format fileFormat
}

type hooks[X any] struct {
	onNew      func(*shop[X])
	onApply    func(*shop[X], order) string // its result is added to that of Apply
	onRead     func(*shop[X])
	onSnapshot func(*shop[X], *goods)
	onRestore  func(s *shop[X], old goods)
}

func (h hooks[X]) open(format fileFormat) *shop[X] {
	s := &shop[X]{goods: newGoods(), hooks: h, format: format}
	if h.onNew != nil {
		h.onNew(s)
	}
	return s
}

func (s *shop[X]) Apply(o order) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.Stock[o.Item] += o.Count; o.Count == 0 {
		delete(s.Stock, o.Item)
	}
	result := fmt.Sprint(s.Stock[o.Item])
	if s.onApply != nil {
		result += s.onApply(s, o)
	}
	return result
}

func (s *shop[X]) Snapshot() (func(io.Writer) error, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.clone()
	if s.onSnapshot != nil {
		s.onSnapshot(s, &g)
	}
	return func(w io.Writer) error { return s.format.write(w, g) }, nil
}

func (s *shop[X]) Restore(r io.Reader) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.goods
	s.goods = newGoods()
	if s.onRestore != nil {
		s.onRestore(s, old)
	}
	return s.format.read(r, &s.goods)
}

func (s *shop[X]) stockOfA() any {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onRead != nil {
		s.onRead(s)
	}
	return s.Stock["a"]
}

func (s *shop[X]) items() []string { return slices.Sorted(maps.Keys(s.Stock)) }

// trial checks a machine with an encoding.
type trial func(t *testing.T, format fileFormat, local ...string) *Mistake

func (h hooks[X]) try(t *testing.T, format fileFormat, local ...string) *Mistake {
	return begin(t, Subject[*shop[X], order, string]{
		New: func(string) *shop[X] { return h.open(format) }, Command: randomOrder, Read: (*shop[X]).stockOfA, Local: local,
	})
}

// plain are the hooks of a shop without extra fields.
type (
	plain     = hooks[struct{}]
	plainShop = shop[struct{}]
)

// quietly returns hooks that call f for each command, and leave its result alone.
func quietly[X any](f func(*shop[X], order)) hooks[X] {
	return hooks[X]{onApply: func(s *shop[X], o order) string { f(s, o); return "" }}
}

func begin[M replica.Machine[C, R], C, R any](t *testing.T, s Subject[M, C, R]) *Mistake {
	tester, err := s.Tester(t.TempDir())
	require.NoError(t, err)
	return orRecord(t, tester, tester.Begin(t))
}

// orRecord returns v. If that is nil, the machine must also pass against its own recording.
func orRecord(t *testing.T, tester *Tester, v *Mistake) *Mistake {
	if v == nil {
		_, err := tester.Record(t, t.TempDir(), "v1")
		assert.NoError(t, err)
	}
	return v
}

func assertCause(t *testing.T, v *Mistake, want cause, says string) {
	t.Helper()
	require.NotNil(t, v)
	t.Log(v.Detail)
	assert.Contains(t, v.Detail, want.sentence)
	assert.Contains(t, v.Detail, says)
	assert.Equal(t, want.topic, v.Topic)
}

func init() { firstTime, shrinkTime = time.Hour, time.Hour }
