package state

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/vfs"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// memoryVFS lets SQLite use a memfs, which loses unsynced data at a power failure. Only the shared memory is in real files.
type memoryVFS struct {
	files   *memfs.FS
	shared  string
	holders map[string]int // the connections that have a lock on each file
}

func inMemory(t *testing.T, files *memfs.FS) Disk {
	v := &memoryVFS{files: files, shared: t.TempDir(), holders: map[string]int{}}
	name := rand.Text()
	vfs.Register(name, v)
	t.Cleanup(func() { vfs.Unregister(name) })
	return Disk{Dir: "/db", FS: files, VFS: name}
}

func (v *memoryVFS) FullPathname(name string) (string, error) { return name, nil }

func (v *memoryVFS) Open(name string, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	if name == "" {
		name = "/temp/" + rand.Text()
	}
	f, err := v.files.Open(name, flags&vfs.OPEN_CREATE != 0)
	journal := flags&(vfs.OPEN_MAIN_JOURNAL|vfs.OPEN_WAL) != 0
	return &memoryFile{File: f, v: v, name: name, syncsDir: journal, memory: vfs.NewSharedMemory(filepath.Join(v.shared, filepath.Base(name)), flags)}, flags, err
}

func (v *memoryVFS) Delete(name string, syncDir bool) error {
	err := v.files.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return sqlite3.IOERR_DELETE_NOENT
	} else if err != nil || !syncDir {
		return err
	}
	return v.files.SyncDir(filepath.Dir(name))
}

func (v *memoryVFS) Access(name string, _ vfs.AccessFlag) (bool, error) {
	f, err := v.files.Open(name, false)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	return true, f.Close()
}

type memoryFile struct {
	raftlog.File
	v                *memoryVFS
	name             string
	memory           vfs.SharedMemory
	locked, syncsDir bool
}

func (f *memoryFile) SharedMemory() vfs.SharedMemory { return f.memory }
func (*memoryFile) CheckReservedLock() (bool, error) { return false, nil }
func (*memoryFile) SectorSize() int                  { return 4096 }
func (*memoryFile) DeviceCharacteristics() vfs.DeviceCharacteristic {
	return vfs.IOCAP_POWERSAFE_OVERWRITE
}

func (f *memoryFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	if errors.Is(err, syscall.ENOSPC) {
		err = sqlite3.FULL
	}
	return n, err
}

func (f *memoryFile) Sync(vfs.SyncFlag) error {
	if err := f.File.Sync(); err != nil || !f.syncsDir {
		return err
	}
	f.syncsDir = false
	return f.v.files.SyncDir(filepath.Dir(f.name))
}

func (f *memoryFile) Truncate(size int64) error {
	now, err := f.Size()
	if err == nil && size < now {
		f.v.files.Truncate(f.name, size)
	}
	return err
}

func (f *memoryFile) Lock(level vfs.LockLevel) error {
	if !f.locked {
		f.locked = true
		f.v.holders[f.name]++
	}
	if level == vfs.LOCK_EXCLUSIVE && f.v.holders[f.name] > 1 {
		return sqlite3.BUSY
	}
	return nil
}

func (f *memoryFile) Unlock(level vfs.LockLevel) error {
	if f.locked && level == vfs.LOCK_NONE {
		f.locked = false
		f.v.holders[f.name]--
	}
	return nil
}

func (f *memoryFile) Close() error {
	if f.memory != nil {
		_ = f.memory.Close()
	}
	return errors.Join(f.Unlock(vfs.LOCK_NONE), f.File.Close())
}
