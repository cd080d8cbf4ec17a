package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
)

// Report says what a salvaged file holds.
type Report struct {
	// Index is the last entry of the log that it includes, and Time that of its last transaction. Each is zero if it is not known.
	Index uint64
	Time  time.Time
	// Notes are sentences on damage that has not harmed the file.
	Notes []string
	// Doubts are sentences on what it may lack, or have in excess.
	Doubts []string
	// Damaged has an error for each wrong block.
	Damaged []error
}

// Whole reports whether the file is as good as the export of an undamaged member. Only then it has a seal.
func (r *Report) Whole() bool { return len(r.Doubts) == 0 && len(r.Damaged) == 0 }

func (r *Report) remark(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

func (r *Report) doubt(format string, args ...any) {
	r.Doubts = append(r.Doubts, fmt.Sprintf(format, args...))
}

// Salvage is like Run, but gets as far as it can. It exports the first directory that has a database left, and takes
// damaged blocks from the others.
func Salvage(dirs []string, file string, o Options) (*Report, error) {
	s := &salvage{ctx: cmp.Or(o.Context, context.Background())}
	if err := o.produce(file, func(t *target) error { return s.run(t, dirs, o.counter()) }); err != nil {
		return nil, fmt.Errorf("raftsql: exporting %s: %w", dirs[0], pages.Explain(err))
	}
	return &s.result.Report, nil
}

type salvage struct {
	ctx    context.Context
	target *target
	flat   *pages.Flat
	result *wreck
}

func (s *salvage) run(t *target, dirs []string, progress func(int64)) error {
	for _, dir := range dirs {
		if _, err := os.ReadDir(dir); err != nil {
			return fmt.Errorf("%w: a member's data directory cannot be read: %w", replica.ErrConfig, err)
		}
		if err := t.requireOutside(dir); err != nil {
			return err
		}
	}
	if err := t.create(s.ctx); err != nil {
		return err
	}
	s.target = t
	s.flat = pages.NewFlat(t.out, t.spool, progress)
	others, err := s.readFirst(dirs)
	if err != nil {
		return err
	}
	if err := s.mend(others); err != nil {
		return err
	}
	for _, why := range s.flat.Damaged {
		s.result.Damaged = append(s.result.Damaged, why)
	}
	if s.result.Whole() {
		return seal(t.out, false)
	}
	return markUnsealed(t.out)
}

// readFirst reads the first directory that has a database, and returns all others.
func (s *salvage) readFirst(dirs []string) (others []string, _ error) {
	var first error
	for i, dir := range dirs {
		s.result = newWreck(s.ctx, dir, s.target.out, s.flat)
		err := s.result.read()
		if err == nil && first != nil {
			s.result.doubt("The file is from %s, because no database could be read from %s: %v.", dir, dirs[0], first)
		}
		if !errors.Is(err, raft.ErrDataLoss) && !errors.Is(err, replica.ErrConfig) {
			return slices.Concat(dirs[:i], dirs[i+1:]), err
		}
		first = cmp.Or(first, err)
	}
	if errors.Is(first, raft.ErrDataLoss) {
		return nil, fmt.Errorf("%w. The database cannot be rebuilt without its checkpoint file, "+
			"which records the order of its blocks: add another member's data directory, or use a backup", first)
	}
	return nil, first
}

func (s *salvage) mend(others []string) error {
	for _, dir := range others {
		if err := s.consult(dir); err != nil {
			return err
		}
	}
	if s.result.unsure {
		others = append(others, s.result.member)
	}
	for _, dir := range others {
		before := s.flat.Flaws()
		if err := s.flat.Search(s.ctx, filepath.Join(dir, "sqlite")); err != nil {
			return err
		}
		if found := before - s.flat.Flaws(); found > 0 {
			s.result.doubt("Replacement blocks found in %s by checksum alone (a checksum can match by chance): %d.", dir, found)
		}
	}
	return nil
}

// consult takes blocks from another member, and checks whether that has got further.
func (s *salvage) consult(dir string) error {
	scratch := &target{path: s.target.out.Name()}
	defer scratch.cleanUp()
	if err := scratch.create(s.ctx); err != nil {
		return err
	}
	before := s.flat.Flaws()
	donor := newWreck(s.ctx, dir, scratch.out, s.flat.Donor(scratch.out, scratch.spool))
	err := donor.read()
	if err == nil {
		err = donor.state.flat.Donate()
	}
	switch {
	case errors.Is(err, raftlog.ErrLocked), errors.Is(pages.Explain(err), raftlog.ErrFull):
		return fmt.Errorf("%s: %w", dir, err)
	case err != nil:
		s.result.remark("No database could be read from %s: %v.", dir, err)
	case donor.isAheadOf(s.result):
		s.result.doubt("%s has later transactions, up to entry %d. If that directory belongs to the same cluster, export again, "+
			"and name it first on the command line.", dir, donor.Index)
	}
	known := s.result.Index
	if err == nil {
		known = max(known, donor.Index)
	}
	if applied := donor.applied(); applied > known {
		s.result.doubt("Later transactions may be missing: %s had applied entry %d.", dir, applied)
	}
	if taken := before - s.flat.Flaws(); taken > 0 {
		s.result.remark("Corrupt blocks replaced from %s: %d.", dir, taken)
	}
	return nil
}
