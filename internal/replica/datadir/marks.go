package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/oserr"
)

// Marks are the files that remember the damage of a group's state. Their names say all that matters, so they need no room.
type Marks struct {
	me    *Identity
	group uint64
}

// Marks returns the marks of a group.
func (i *Identity) Marks(group uint64) Marks { return Marks{me: i, group: group} }

// The kinds of marks.
const (
	// MarkCorrupt: neither the machine's files nor the snapshots may be used. The file names the cause.
	MarkCorrupt = "damaged"
	// MarkRepairing: the newest snapshot is from another member, and must be restored.
	MarkRepairing = "mending"
	// MarkFlawed: the member serves, but its machine has yet to find its whole state good. Only Inspect reads it.
	MarkFlawed = "flawed"
)

// Dir returns the directory that holds the marks.
func (m Marks) Dir() string { return filepath.Dir(m.me.path) }

// Path returns the name of the file of a mark.
func (m Marks) Path(kind string) string {
	return filepath.Join(m.Dir(), fmt.Sprintf("replica.%s-%d", kind, m.group))
}

// Read returns the cause in a mark, or nil if there is no such mark.
func (m Marks) Read(kind string) (cause, err error) {
	line, exists, err := m.firstLine(kind)
	if !exists {
		return nil, err
	}
	if len(line) == 0 {
		return errors.New("the corruption was detected before the last restart"), nil
	}
	return oldtext.MarkerError(string(line)), nil
}

// firstLine leaves out the zeros that a power failure may put into a file.
func (m Marks) firstLine(kind string) (line []byte, exists bool, _ error) {
	text, err := disk.ReadFile(m.me.fs, m.Path(kind))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false, nil
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err // the mark may not exist, and its name would suggest damage
	}
	if err != nil {
		return nil, false, fmt.Errorf("replica: looking for the marker files %s: %w", m.Path("*"), err)
	}
	line, _, _ = bytes.Cut(text, []byte("\n"))
	return bytes.Trim(line, "\x00"), true, nil
}

// Has reports whether a mark is known to exist.
func (m Marks) Has(kind string) bool {
	cause, _ := m.Read(kind)
	return cause != nil
}

// Set makes a mark durable, in place of that of the other kind.
func (m Marks) Set(kind, other string, cause error) error {
	err := oserr.RetryInUse(func() error { return m.me.fs.Rename(m.Path(other), m.Path(kind)) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replica: %w", err)
	}
	return m.Write(kind, cause)
}

// Write makes a mark durable.
func (m Marks) Write(kind string, cause error) error {
	files, name := m.me.fs, m.Path(kind)
	if f, err := files.Open(name, true); err == nil {
		_, _ = f.WriteAt(fmt.Appendln(nil, private.Text(cause)), 0) // the disk may be full
		_ = errors.Join(f.Sync(), f.Close())
	} else if m.me.giveSpare(name) != nil {
		return fmt.Errorf("replica: %w", err)
	}
	return files.SyncDir(m.Dir())
}

// giveSpare renames the file that keepRoom has made, for a disk that takes no further one.
func (i *Identity) giveSpare(name string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.fs.Rename(i.path+spareSuffix, name)
}

// Clear removes a mark durably, if it exists.
func (m Marks) Clear(kind string) error {
	if removed, err := m.remove(kind); !removed {
		return err
	}
	return m.me.fs.SyncDir(m.Dir())
}

func (m Marks) remove(kind string) (removed bool, _ error) {
	err := m.me.fs.Remove(m.Path(kind))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("replica: %w", err)
	}
	return err == nil, nil
}

// ClearAll removes the marks of all kinds.
func (m Marks) ClearAll() error {
	return errors.Join(m.Clear(MarkCorrupt), m.Clear(MarkRepairing), m.Clear(MarkFlawed), m.Clear(MarkComparing),
		m.Clear(markFindings), m.ClearUnsynced())
}
