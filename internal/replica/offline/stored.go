package offline

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/comparison"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
)

// Stored implements replica.Stored.
type Stored struct {
	me          *datadir.Identity
	log         *raftlog.Group
	first, last uint64
	files       *snapshot.Dir
	corruption  logCorruption
	reached     uint64
}

// Reached implements replica.Stored.Reached.
func (s *Stored) Reached() uint64 { return s.reached }

// Diverged implements replica.Stored.Diverged.
func (s *Stored) Diverged() (bool, error) {
	memory, err := s.me.Marks(0).Findings()
	return memory != nil && memory.Findings[s.me.Get().ID].Mark == comparison.Diverged, err
}

// ReadStored implements replica.ReadStored.
func ReadStored(dir string, f func(*Stored) error) (err error) {
	files := disk.ForReading(dir)
	names, err := files.List(dir)
	if err != nil {
		return fmt.Errorf("%w: the member's data directory cannot be read: %w", base.ErrConfig, err)
	}
	me, unknown := datadir.ReadIdentity(files, dir)
	if unknown != nil {
		me = datadir.NewIdentity(files, dir, &datadir.IdentityRecord{}) // stands in for the lost file
	} else if err := datadir.CheckLog(files, dir); err != nil {
		return err
	}
	log, damage, err := openRemains(dir, me.Get().LogID)
	if errors.Is(err, raftlog.ErrLocked) {
		return fmt.Errorf("replica: cannot open the data directory while the member is running: %w", err)
	} else if err != nil && errors.Is(unknown, fs.ErrNotExist) {
		return explainNoMember(files, dir, names)
	} else if err != nil {
		return cmp.Or(unknown, err)
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	if err := me.CheckOwns(log); err != nil && !differInOneDigit(me.Get().LogID, log.ID()) {
		return err
	}
	if slices.ContainsFunc(log.Groups(), func(id uint64) bool { return id != 0 && !datadir.IsPage(id) }) {
		return fmt.Errorf("%w: %s is the data directory of a multi-group Host, not of a single member", base.ErrConfig, dir)
	}
	s := &Stored{me: me, corruption: damage, log: log.Group(0), files: snapshot.DirAt(files, snapshot.Path(dir, 0), 0)}
	if s.first, err = s.log.FirstIndex(); err != nil {
		return err
	}
	if s.last, err = s.log.LastIndex(); err != nil {
		return err
	}
	if s.last == 0 && damage.cause != nil {
		return damage.cause
	}
	if s.last == 0 {
		return fmt.Errorf("%w: the member in %s has never received data from a cluster: choose another member", base.ErrConfig, dir)
	}
	return f(s)
}

// explainNoMember names the directory of a member, if one lies just above or below dir.
func explainNoMember(files raftlog.FS, dir string, names []string) error {
	cause := "it has no identity.json"
	remedy := "pass the Config.Dir of a member"
	if len(names) == 0 {
		cause = "it is empty"
	}
	for _, name := range append(names, "..") {
		near := filepath.Join(dir, name)
		if _, err := datadir.ReadIdentity(files, near); err == nil {
			remedy += ", such as " + near
			break
		}
	}
	return fmt.Errorf("%w: %s is not the directory of a member, because %s: %s", base.ErrConfig, dir, cause, remedy)
}
