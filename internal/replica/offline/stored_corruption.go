package offline

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strconv"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/raftlog"
)

// logCorruption describes the damage of a stopped member's log. It is zero for a whole log.
type logCorruption struct {
	hooks.Doubts
	cause error
}

// openRemains opens a log for reading, even if it is damaged.
func openRemains(dir string, id uint64) (*raftlog.Log, logCorruption, error) {
	path := filepath.Join(dir, "log")
	log, cause := raftlog.Open(path, raftlog.Options{FS: disk.Of(dir), ReadOnly: true, Logger: slog.New(slog.DiscardHandler)})
	if !errors.Is(cause, raftlog.ErrDamaged) && !errors.Is(cause, fileread.ErrFailed) {
		return log, logCorruption{}, cause
	}
	remains, doubts, err := raftlog.OpenDamaged(hooks.Key{}, path, disk.Of(dir), id)
	if err != nil {
		return nil, logCorruption{}, err
	}
	return remains, logCorruption{Doubts: doubts, cause: cause}, nil
}

// intactAround narrows a range of the log to the entries that lie next to a state, with no lost one between.
func (s *Stored) intactAround(applied, first uint64) (from, to uint64) {
	for i := first; i <= s.last && s.corruption.cause != nil; i++ {
		if term, _ := s.log.Term(i); term != 0 {
			continue
		}
		if i > applied {
			return first, i - 1
		}
		first = i + 1
	}
	return first, s.last
}

// checkComplete returns an error if damage may have changed the result of a replay after `applied`, up to `to`.
func (s *Stored) checkComplete(applied, to uint64) error {
	switch d := s.corruption; {
	case to < s.last:
		return fmt.Errorf("replica: log entry %d of %d is lost: %w", to+1, s.last, d.cause)
	case d.End:
		return fmt.Errorf("replica: the end of the log is corrupt, so entries after %d may be lost: %w", s.last, d.cause)
	case d.Replaced > applied:
		return fmt.Errorf("replica: log entry %d may be outdated, because a later write that may have replaced the "+
			"entry is unreadable: %w", d.Replaced, d.cause)
	}
	return nil
}

// differInOneDigit tells a damaged id from another random one. The identity file has no checksum.
func differInOneDigit(a, b uint64) bool {
	x := strconv.FormatUint(a, 10)
	y := strconv.FormatUint(b, 10)
	differences := 0
	for i := range min(len(x), len(y)) {
		if x[i] != y[i] {
			differences++
		}
	}
	return len(x) == len(y) && differences == 1
}
