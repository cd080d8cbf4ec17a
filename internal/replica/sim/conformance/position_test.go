//go:build slow

package conformance

import (
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// placed is a shop that learns its positions, and panics unless it gets them as from a member.
type placed struct {
	*plainShop
	at replica.Position
	// told: At was called since the last Apply or Restore.
	told         bool
	afterRestore func(*placed)
}

func (p *placed) At(at replica.Position) { p.at, p.told = at, true }

func (p *placed) use() {
	if !p.told {
		panic("At was not called")
	}
	p.told = false
}

func (p *placed) Apply(o order) string {
	p.use()
	if int64(p.at.Index) <= p.Marks["last"] || p.at.Term == 0 {
		panic(fmt.Sprintf("%+v follows the index %d", p.at, p.Marks["last"]))
	}
	p.Marks["last"] = int64(p.at.Index)
	return fmt.Sprint(p.plainShop.Apply(o), p.at)
}

func (p *placed) Restore(r io.Reader) error {
	p.use()
	defer p.afterRestore(p)
	return p.plainShop.Restore(r)
}

func TestPositionBeforeRestoreMustNotMatter(t *testing.T) {
	tier.Slow(t)
	for _, tt := range []struct {
		name         string
		afterRestore func(*placed)
		says         string // "" for a correct machine
	}{
		{"kept for Apply", func(*placed) {}, ""},
		{"cleared by Restore", func(p *placed) { p.at = replica.Position{} }, ""},
		{"the index in the state", func(p *placed) { p.Marks["last"] = int64(p.at.Index) }, `Marks["last"]`},
		{"the term in the state", func(p *placed) { p.Marks["term"] = int64(p.at.Term) }, `Marks["term"]`},
		{"the index in a read", func(p *placed) { p.Stock["a"] = int(p.at.Index) }, "reads 101 instead of 1"},
	} {
		for name, format := range encodings {
			t.Run(tt.name+"/"+name, func(t *testing.T) {
				v := begin(t, Subject[*placed, order, string]{
					New:     func(string) *placed { return &placed{plainShop: plain{}.open(format), afterRestore: tt.afterRestore} },
					Command: randomOrder, Read: (*placed).stockOfA,
				})
				if tt.says == "" {
					assert.Nil(t, v)
				} else {
					assertCause(t, v, positionKept, tt.says)
				}
			})
		}
	}
}

// placedDepot ignores a command that its last Commit covers.
type placedDepot struct {
	*depot
	at replica.Position
}

func (d *placedDepot) At(at replica.Position) { d.at = at }

func (d *placedDepot) Apply(o order) string {
	if d.at.Index <= d.index {
		return "repeated"
	}
	return d.depot.Apply(o)
}

func TestPositionsAgreeWithCommits(t *testing.T) {
	assert.Nil(t, begin(t, Subject[*placedDepot, order, string]{
		New: func(dir string) *placedDepot {
			return &placedDepot{depot: plan{goodsIn: "Commit", indexIn: "Commit"}.open(dir)}
		},
		Command: randomOrder,
	}))
}
