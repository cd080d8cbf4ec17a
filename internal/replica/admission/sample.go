package admission

import (
	"math"
	"time"
)

const (
	// A sample covers about the last manyCommands, but at most longWork, and always several batches.
	manyCommands, longWork = 1024, 10 * time.Second
	// After so many dear batches or cheap commands in a row, the commands have changed.
	dearBatches, cheapCommands = 3, 256
)

// sample sums up the last batches, each with n commands that have taken w nanoseconds.
type sample struct {
	n, w, nn, nw, ww float64
	// dear counts the last batches in a row whose commands have cost more than twice the mean.
	// cheap counts the last commands in a row that have cost less than a thirtieth of it.
	dear, cheap int
}

// add takes a batch. Earlier ones lose weight.
func (s *sample) add(work time.Duration, commands int) {
	n, w := float64(commands), float64(work)
	s.dear++
	if w*s.n <= 2*s.w*n {
		s.dear = 0
	}
	s.cheap += commands
	if 30*w*s.n >= s.w*n {
		s.cheap = 0
	}
	if s.dear >= dearBatches || s.cheap >= cheapCommands {
		s.scale(fewCommands / (fewCommands + 4*n))
	}
	room := min((manyCommands-n)/max(1, s.n), float64(longWork)/max(1, s.w))
	s.scale(max(0.75, min(1, room)))
	s.n = s.n + n
	s.w = s.w + w
	s.nn = s.nn + n*n
	s.nw = s.nw + n*w
	s.ww = s.ww + w*w
}

func (s *sample) scale(f float64) {
	s.n = f * s.n
	s.w = f * s.w
	s.nn = f * f * s.nn
	s.nw = f * f * s.nw
	s.ww = f * f * s.ww
}

// mean returns the work of a command.
func (s *sample) mean() time.Duration { return time.Duration(s.w / s.n) }

// low returns the mean less about two standard errors. If a few batches have caused most of the work, the mean may be
// just bad luck. A single one hardly counts at all.
func (s *sample) low() time.Duration {
	mean, deviation := s.w/s.n, s.deviation()
	// A large batch pulls the mean to itself, and so hides its deviation. Only the rest of the work can show one.
	evidence := s.w * (1 - s.nn/(s.n*s.n))
	if deviation >= evidence {
		return 0
	}
	trust := 1 - deviation/evidence
	return time.Duration(mean * trust * trust)
}

// deviation returns how much the work of all batches differs by chance from what their commands take on average.
func (s *sample) deviation() float64 {
	mean := s.w / s.n
	return math.Sqrt(max(0, s.ww-2*mean*s.nw+mean*mean*s.nn))
}

// single returns what one command may well take. That is more than low only if the commands differ widely.
func (s *sample) single() time.Duration {
	spread := time.Duration(s.deviation() / math.Sqrt(s.n))
	return s.low() + max(0, 3*spread-s.mean())
}
