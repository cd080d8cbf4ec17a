// Package measure runs the same work with several libraries, in rounds, and compares the costs.
package measure

import (
	"encoding/binary"
	"slices"
)

// Case is some work that several libraries perform.
type Case struct {
	// Group is the name of the table that contains the case.
	Group string
	Name  string
	// Product is the part of this repository that the case measures. The summary has a table for each.
	Product string
	// Concurrency is the number of concurrent callers. It is 0 if the case is not part of a plot.
	Concurrency int
	// With Offered, Concurrency is the number of calls a second instead.
	Offered bool
	// Sides are the compared libraries. The first one is the library of this repository.
	Sides []Side
	// Headlines are the rows of the case in the summary.
	Headlines []Headline
	// ManualRounds is the least number of rounds for the manual. Run repeats the case Extra times in each round.
	ManualRounds, Extra int
}

// Title identifies the case.
func (c *Case) Title() string { return c.Group + ": " + c.Name }

// Headline is a row of the summary: the name of a figure, and a text that explains it.
type Headline struct {
	Figure, Text string
	// Against names the sides of which the row shows the best. Default: all others that are no Variant.
	Against []string
}

func (h Headline) considers(s Side) bool {
	if h.Against == nil {
		return !s.Variant
	}
	return slices.Contains(h.Against, s.Library)
}

// Side is one library in a Case.
type Side struct {
	Library string
	// Run performs the whole work once. Each call is independent of earlier ones.
	Run func() (Sample, error)
	// RunInTurns may be nil. It prepares the work once, and measures it in Turns short turns. It returns the last
	// sample, and passes the others to pause, which returns when the next turn is due.
	RunInTurns func(pause func(Sample)) (Sample, error)
	// If MayFail is set, a run that fails is repeated once. A second failure appears in the table, and
	// the measurement goes on.
	MayFail bool
	// Variant marks another use of the first library, or a limit of the hardware. It does not count as another library.
	Variant bool
	// OtherBuild marks another version of the first library. Its ratios are those of PairedLegend.
	OtherBuild bool
}

// Turns is the number of turns in a run. It is odd, so that two sides alternate in beginning a run.
const Turns = 9

// Sample is the result of one run.
type Sample struct {
	Work    Work
	Figures []Figure
}

// Work describes the work of a run. The figures of a Case can be compared only if Work is the same
// for all sides. Work is zero if a run lasts for a fixed time; such a run checks its work itself.
type Work struct {
	// Done is the number of completed operations, and Bytes the size of their data.
	Done, Bytes uint64
	// Digest is a hash of the data.
	Digest uint64
}

// Add counts an operation with this data. The digest depends on the order of the operations. To save
// time, only the first and the last eight bytes of the data are hashed: the first eight identify the
// payload, and the last eight show that the payload is complete.
func (w *Work) Add(data []byte) {
	w.Done++
	w.Bytes += uint64(len(data))
	var short [8]byte
	if len(data) < len(short) {
		copy(short[:], data)
		data = short[:]
	}
	first, last := binary.BigEndian.Uint64(data), binary.BigEndian.Uint64(data[len(data)-8:])
	w.Digest = (w.Digest*prime+first)*prime + last
}

const prime = 1099511628211

// Figure is one measured value.
type Figure struct {
	Name, Unit string
	Value      float64
	// More is set if a higher value is better.
	More bool
	// With EachRound, tables list up to five values instead of their range.
	EachRound bool
	// A Control describes the circumstances of a run. It has no ratio.
	Control bool
}
