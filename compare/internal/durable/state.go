package durable

import (
	"encoding/binary"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/raft/raft/compare/internal/measure"
)

// state is the state machine of all libraries. It counts commands. The first eight bytes of a command
// are its position among ordered commands, or 0.
type state struct {
	cfg  *Config
	file *os.File // nil if the state is in memory

	position             uint64
	appliedAt, busyUntil time.Time

	// disorder counts the ordered commands that did not follow their predecessor.
	applied, disorder, commits, snapshots atomic.Uint64
	saved                                 atomic.Uint64 // the bytes of all snapshots
	longestGap                            atomic.Int64
}

func (s *state) open(cfg *Config) (err error) {
	s.cfg = cfg
	if cfg.CommitTime > 0 {
		s.file, err = os.Create(cfg.Dir + ".state")
	}
	return err
}

func (s *state) apply(command []byte) {
	switch s.cfg.Commands {
	case structs:
		s.book(decodeBooking(command).Wish)
	case messages:
		s.book(decodeMessage(command).GetWish())
	default:
		s.applyBytes(command)
	}
}

func (s *state) applyBytes(command []byte) {
	if position := binary.BigEndian.Uint64(command); position > 0 {
		if position != s.position+1 {
			s.disorder.Add(1)
		}
		s.position = position
	}
	s.count()
}

// book counts only a booking that was decoded up to its last field.
func (s *state) book(wish string) {
	if wish == theBooking.Wish {
		s.count()
	}
}

// work spends ApplyTime. A sleep that was too long shortens the next ones.
func (s *state) work() {
	if earliest := time.Now().Add(-5 * ms); s.busyUntil.Before(earliest) {
		s.busyUntil = earliest
	}
	s.busyUntil = s.busyUntil.Add(s.cfg.ApplyTime)
	time.Sleep(time.Until(s.busyUntil))
}

func (s *state) count() {
	if s.cfg.ApplyTime > 0 {
		s.work()
	}
	if s.cfg.Gaps {
		now := time.Now()
		if !s.appliedAt.IsZero() {
			s.longestGap.Store(max(s.longestGap.Load(), int64(now.Sub(s.appliedAt))))
		}
		s.appliedAt = now
	}
	s.applied.Add(1)
}

// commit stands for the transaction of a database.
func (s *state) commit(index uint64) error {
	if s.file == nil {
		return nil
	}
	s.commits.Add(1)
	if _, err := s.file.WriteAt(binary.BigEndian.AppendUint64(nil, index), 0); err != nil {
		return err
	}
	defer time.Sleep(s.cfg.CommitTime)
	return syncData(s.file)
}

// snapshot returns a function that writes the current state.
func (s *state) snapshot() func(io.Writer) error {
	saved := [2]uint64{s.applied.Load(), s.position}
	return func(w io.Writer) error {
		defer s.snapshots.Add(1)
		if err := binary.Write(w, binary.BigEndian, saved); err != nil || s.cfg.StateBytes == 0 {
			return err
		}
		for left := s.cfg.StateBytes; left > 0; left -= len(filling) {
			n, err := w.Write(filling[:min(left, len(filling))])
			if err != nil {
				return err
			}
			s.saved.Add(uint64(n))
		}
		return nil
	}
}

// filling is repeated in a snapshot. No library compresses it.
var filling = measure.Payloads(1, 32<<10)[0]

func (s *state) restore(r io.Reader) error {
	var saved [2]uint64
	if err := binary.Read(r, binary.BigEndian, &saved); err != nil {
		return err
	}
	s.applied.Store(saved[0])
	s.position = saved[1]
	_, err := io.CopyN(io.Discard, r, int64(s.cfg.StateBytes))
	return err
}
