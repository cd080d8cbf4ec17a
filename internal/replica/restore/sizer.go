package restore

import "time"

const (
	// MaxPiece limits the bytes of a state in one piece. It is a little less than 1 MiB, so that four pieces and the
	// headers of the log fill one of its files. A write never spans two files.
	MaxPiece = 1<<20 - 4<<10
	// Pieces have MaxPiece bytes, halved this many times: about 32 KiB at first, and at least about 4 KiB.
	firstHalvings = 5
	mostHalvings  = 8
)

// Sizer chooses the size of the next piece, so that a piece needs only a moment on any link. A piece that took long
// would outlast the timeouts of connections, and delay the end of an abandoned restore.
type Sizer struct {
	target   time.Duration
	halvings int
	// fastest is the shortest time of a piece in this attempt. It stands for round trips and syncs, which smaller
	// pieces would not shorten.
	fastest time.Duration
}

// NewSizer returns a Sizer for a member whose ticks have this length.
func NewSizer(tick time.Duration) *Sizer {
	return &Sizer{target: min(time.Second, patientTicks*tick/10), halvings: firstHalvings}
}

// Size returns the number of bytes for the next piece.
func (s *Sizer) Size() int { return MaxPiece >> s.halvings }

// Took is called with the time from the sending of a piece until its commit, or its failure. A piece without
// data begins an attempt.
func (s *Sizer) Took(bytes int, d time.Duration) {
	if bytes == 0 {
		s.halvings = max(s.halvings, firstHalvings)
		s.fastest = d
		return
	}
	s.fastest = min(s.fastest, d)
	switch onLink := d - s.fastest; {
	case onLink < s.target:
		s.halvings = max(s.halvings-1, 0)
	case onLink > 3*s.target:
		s.halvings = min(s.halvings+1, mostHalvings)
	}
}
