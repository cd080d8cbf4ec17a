package snapshot

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
)

// A member with a corrupt state distrusts its snapshots. An empty file beside a snapshot, whose name adds goodSuffix,
// says that this one does not come from that state. KeepOnly removes it together with the snapshot.
const goodSuffix = ".good"

// MarkGood makes that file durable.
func (d *Dir) MarkGood(info *base.SnapshotInfo) error {
	f, err := d.create(d.Name(info.Index, info.Term) + goodSuffix)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Close(), d.fs.SyncDir(d.path)); err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	return nil
}

// NewestGood returns the newest intact snapshot that MarkGood has marked, or nil.
func (d *Dir) NewestGood() (*base.SnapshotInfo, error) {
	names, err := d.List("")
	for _, mark := range slices.Backward(names) {
		name, isMark := strings.CutSuffix(mark, goodSuffix)
		if !isMark || !slices.Contains(names, name) {
			continue
		}
		if info, err := d.check(name); err == nil && !info.Stateless {
			return info, nil
		} else if err != nil && !errors.Is(err, base.ErrSnapshotCorrupt) {
			return nil, err
		}
	}
	return nil, err
}

// ForgetGood removes the marks.
func (d *Dir) ForgetGood() error {
	names, err := d.List(goodSuffix)
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range names {
		err = errors.Join(err, d.remove(name))
	}
	return err
}

// Corrupt returns the names of the files whose bytes are known to be wrong. It does not read the intact ones again.
func (d *Dir) Corrupt(intact []*base.SnapshotInfo) []string {
	names, _ := d.List(Suffix) // they only take room
	return slices.DeleteFunc(names, func(name string) bool {
		if slices.ContainsFunc(intact, func(info *base.SnapshotInfo) bool { return d.Name(info.Index, info.Term) == name }) {
			return true
		}
		_, err := d.check(name)
		return !errors.Is(err, base.ErrSnapshotCorrupt)
	})
}
