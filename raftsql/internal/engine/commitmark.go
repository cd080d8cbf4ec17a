package engine

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"path/filepath"

	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/pages"
)

// The file holds an index and its complement, in 8 bytes each, little-endian.
const (
	commitMarkName = "committed"
	commitMarkSize = 16
)

// commitMark tells an export how far the log is committed. The log itself stores that only with its next entry.
//
// The mark is written before a caller gets an answer, so it is exact after the process is killed. It is never synced, and
// errors are ignored: an older index is true as well, and the member does not rely on it.
type commitMark struct {
	file raftlog.File
	data [commitMarkSize]byte
}

func (c *commitMark) set(d pages.Disk, index uint64) {
	if c.file == nil {
		file, err := d.FS.Open(filepath.Join(d.Dir, commitMarkName), true)
		if err != nil {
			return
		}
		c.file = file
		_, _ = file.ReadAt(c.data[:], 0)
	}
	if index < decodeCommitMark(c.data[:]) { // a restarted member applies its log again
		return
	}
	binary.LittleEndian.PutUint64(c.data[:], index)
	binary.LittleEndian.PutUint64(c.data[8:], ^index)
	_, _ = c.file.WriteAt(c.data[:], 0)
}

func (c *commitMark) close() {
	if c.file != nil {
		_ = c.file.Close()
	}
}

// ReadCommitMark returns the highest index of a Commit in a directory, or 0 if its file is missing or torn.
func ReadCommitMark(dir string) (uint64, error) {
	data, err := fileread.WholeAt(filepath.Join(dir, commitMarkName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	return decodeCommitMark(data), nil
}

func decodeCommitMark(data []byte) uint64 {
	if len(data) != commitMarkSize || binary.LittleEndian.Uint64(data) != ^binary.LittleEndian.Uint64(data[8:]) {
		return 0
	}
	return binary.LittleEndian.Uint64(data)
}
