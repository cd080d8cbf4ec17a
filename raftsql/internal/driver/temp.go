package driver

import (
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/ncruces/go-sqlite3/util/vfsutil"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/pages"
)

const (
	tempPrefix = "temp-"
	// mostInMemory is the size from which a temporary file moves to the disk.
	mostInMemory = 1 << 20
)

// RemoveTemporaryFiles removes what a crash has left. If that fails, the next start tries again.
func RemoveTemporaryFiles(d pages.Disk) {
	names, _ := d.FS.List(d.Dir)
	for _, name := range names {
		if strings.HasPrefix(name, tempPrefix) {
			_ = d.FS.Remove(filepath.Join(d.Dir, name))
		}
	}
}

// tempFile is a journal, or holds rows for sorting. It lies beside the database, which may be the only place to write.
type tempFile struct {
	private
	files  *files
	memory vfsutil.SliceFile
	file   raftlog.File
	path   string
	size   int64
	taken  int64 // the largest size so far, because Truncate frees no room
}

func (t *tempFile) ReadAt(b []byte, at int64) (int, error) {
	if t.file == nil {
		return t.memory.ReadAt(b, at)
	}
	n, err := io.NewSectionReader(t.file, 0, t.size).ReadAt(b, at)
	return n, t.files.note(err)
}

func (t *tempFile) WriteAt(b []byte, at int64) (n int, err error) {
	before := t.size
	t.size = max(t.size, at+int64(len(b)))
	if t.size > t.taken {
		t.files.tempBytes += t.size - t.taken
		t.taken = t.size
	}
	if t.file == nil && t.size <= mostInMemory {
		return t.memory.WriteAt(b, at)
	}
	if t.size/pages.Step > before/pages.Step {
		if err := t.requireRoom(); err != nil {
			return 0, t.files.note(err)
		}
	}
	if t.file == nil {
		err = t.moveToDisk()
	}
	if err == nil {
		n, err = t.file.WriteAt(b, at)
	}
	if err != nil {
		return 0, t.files.note(fmt.Errorf("raftsql: writing a temporary file: %w", pages.Explain(err)))
	}
	return n, nil
}

func (t *tempFile) requireRoom() error {
	f := t.files
	if f.limited && f.tempBytes > guestFiles+2*f.main.view.Size {
		return errGuestFiles
	}
	return f.main.view.RequireFileRoom(t.size)
}

func (t *tempFile) moveToDisk() error {
	t.path = filepath.Join(t.files.disk.Dir, tempPrefix+rand.Text())
	file, err := t.files.disk.FS.Open(t.path, true)
	if err == nil {
		_, err = file.WriteAt(t.memory, 0)
		t.file, t.memory = file, nil
	}
	return err
}

func (t *tempFile) Size() (int64, error) { return t.size, nil }

func (t *tempFile) Truncate(size int64) error {
	t.size = min(t.size, size)
	return t.memory.Truncate(size)
}

func (t *tempFile) Close() error {
	t.files.tempBytes -= t.taken
	if t.file != nil {
		_, _ = t.file.Close(), t.files.disk.FS.Remove(t.path) // see RemoveTemporaryFiles
	}
	return nil
}
