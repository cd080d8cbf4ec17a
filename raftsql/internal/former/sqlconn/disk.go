package sqlconn

import (
	"sync/atomic"

	"github.com/ncruces/go-sqlite3/util/vfsutil"
	"github.com/ncruces/go-sqlite3/vfs"
)

// failedWrites counts for the whole process. SQLite has the same error for a full disk, which must end one member, and
// for an AUTOINCREMENT that has run out, which must end none. Only the former comes with a failed write.
var failedWrites atomic.Uint64

// watch registers a form of a file system that counts failedWrites, and returns its name.
func watch(name string) string {
	vfs.Register("raftsql-"+name, watched{vfs.Find(name)})
	return "raftsql-" + name
}

type watched struct{ vfs.VFS }

func (w watched) OpenFilename(name *vfs.Filename, flags vfs.OpenFlag) (vfs.File, vfs.OpenFlag, error) {
	f, flags, err := vfsutil.WrapOpenFilename(w.VFS, name, flags)
	return watchedFile{f}, flags, err
}

type watchedFile struct{ vfs.File }

func (f watchedFile) SharedMemory() vfs.SharedMemory { return vfsutil.WrapSharedMemory(f.File) }
func (f watchedFile) HasMoved() (bool, error)        { return vfsutil.WrapHasMoved(f.File) }

func (f watchedFile) WriteAt(b []byte, at int64) (int, error) {
	n, err := f.File.WriteAt(b, at)
	if err != nil {
		failedWrites.Add(1)
	}
	return n, err
}
