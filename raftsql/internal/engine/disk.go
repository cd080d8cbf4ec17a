package engine

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/pages"
)

const (
	mib = 1 << 20
	// diskPause lies between two looks at the disk.
	diskPause = 250 * time.Millisecond
)

// RealDisk describes the disk of a Config.Dir.
func RealDisk(dir string) pages.Disk {
	d := pages.Disk{FS: raftlog.OS()}
	if files, can := d.FS.(interface{ Space(string) (int64, int64) }); can {
		d.Space = func() (free, size int64) { return files.Space(filepath.Join(dir, "sqlite")) }
		d.Used = func() int64 { return sizeOf(dir, "sqlite") + sizeOf(dir, "log") + sizeOf(dir, "snapshots") }
	}
	return d
}

// sizeOf leaves out files that vanish meanwhile.
func sizeOf(dir, name string) (bytes int64) {
	root := os.DirFS(filepath.Join(dir, name))
	_ = fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil
		}
		if info, err := fs.Lstat(root, path); err == nil { // on Windows, entry.Info may lag behind an open file
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// leastSlack is the unused room in the files that is worth a checkpoint. That takes 1/512 of the database.
func leastSlack(database int64) int64 { return mib + database/256 }

// tidy gives unused room back to the disk. While there are writes and plenty of room, it leaves some for them.
func (e *Engine) tidy(ctx context.Context) {
	m := e.machine
	for added := m.store.Usage().Added; ctx.Err() == nil; {
		u, size := m.store.Usage(), m.Outline().Size
		slack, ample := leastSlack(size), 16*mib+size/4
		hasWrites := u.Added != added
		if hasWrites && m.disk.Free() > ample {
			slack = ample
		}
		added = u.Added
		if !u.Accepted {
			e.makeWayForRepair(ctx, u.Disk)
		} else if wastesRoom := u.Disk+u.Buffered > size+slack && u.Disk > slack; wastesRoom {
			m.tidy(slack)
		}
		gibibytes := u.Disk >> 30
		_ = notify.Sleep(ctx, diskPause*time.Duration(1+gibibytes)) // each look walks through all blocks
	}
}

func (m *Machine) tidy(slack int64) {
	m.saving <- struct{}{}
	defer func() { <-m.saving }()
	_ = m.store.Tidy(slack, m.save) // the store keeps a failure that lasts
}

// reclaim implements pages.Store.Reclaim.
func (m *Machine) reclaim() {
	if m.store.Usage().Accepted {
		m.tidy(leastSlack(m.Outline().Size))
	}
}

// makeRoom is called before an entry with so many bytes of new blocks. If they hardly fit, it lets go of the versions
// of the last commit and the last checkpoint. Afterwards that may be too late, because a checkpoint needs all its blocks on disk.
func (m *Machine) makeRoom(needed int64) {
	m.unchecked += needed
	if m.unchecked < pages.Step {
		return
	}
	m.unchecked = 0
	if m.store.Room() >= needed+8*mib || m.at == 0 {
		return
	}
	m.store.Accept()
	m.working.Index = m.at - 1
	m.publish()
	if u := m.store.Sweep(); u.Stale > leastSlack(m.working.File.Current.Size) {
		_ = m.Sync() // the store keeps a failure that lasts
	}
}

// shortage lets Apply and Restore wait for room. The member could do no more after a restart.
type shortage struct {
	// patient is false while the member opens or ends.
	patient  atomic.Bool
	waitedAt atomic.Int64
}

// await implements pages.Store.AwaitRoom.
func (s *shortage) await() (again bool) {
	s.waitedAt.Store(time.Now().UnixNano())
	time.Sleep(diskPause)
	return s.patient.Load()
}

var errWaitsForRoom = private.Fixed(errors.New("the database is waiting for disk space to apply a change or a snapshot: " +
	"finish long-running reads, or free disk space"))

// err returns nil unless the machine waits.
func (s *shortage) err() error {
	if time.Since(time.Unix(0, s.waitedAt.Load())) < 4*diskPause {
		return errWaitsForRoom
	}
	return nil
}
