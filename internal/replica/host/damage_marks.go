package host

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/sys/oserr"
)

// marks are the files that remember the damage of a group's state. Their names say all that matters, so they need no room.
type marks struct {
	me    *Identity
	group uint64
}

// Marks returns the marks of a group.
func (i *Identity) Marks(group uint64) marks { return marks{me: i, group: group} }

// The kinds of marks.
const (
	// markCorrupt: neither the machine's files nor the snapshots may be used. The file names the cause.
	markCorrupt = "damaged"
	// markRepairing: the newest snapshot is from another member, and must be restored.
	markRepairing = "mending"
	// markFlawed: the member serves, but its machine has yet to find its whole state good. Only Inspect reads it.
	markFlawed = "flawed"
	// markUnsynced: the machine's files may lack commits, although they seem to have them (runner_syncs.go).
	markUnsynced = "unsynced"
	// markResynced: a Sync may have succeeded since, so not even a reboot shows what those files lack.
	markResynced = "unsynced-retried"
)

func (m marks) dir() string { return filepath.Dir(m.me.path) }

// path returns the name of the file of a mark.
func (m marks) path(kind string) string {
	return filepath.Join(m.dir(), fmt.Sprintf("replica.%s-%d", kind, m.group))
}

// read returns the cause in a mark, or nil if there is no such mark.
func (m marks) read(kind string) (cause, err error) {
	text, err := disk.ReadFile(m.me.fs, m.path(kind))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err // the mark may not exist, and its name would suggest damage
	}
	if err != nil {
		return nil, fmt.Errorf("replica: looking for the marker files %s: %w", m.path("*"), err)
	}
	line, _, _ := bytes.Cut(text, []byte("\n"))
	if line = bytes.Trim(line, "\x00"); len(line) == 0 {
		return errors.New("the corruption was detected before the last restart"), nil
	}
	return engine.StoredCause(string(line)), nil
}

// has reports whether a mark is known to exist.
func (m marks) has(kind string) bool {
	cause, _ := m.read(kind)
	return cause != nil
}

// set makes a mark durable, in place of that of the other kind.
func (m marks) set(kind, other string, cause error) error {
	err := oserr.RetryInUse(func() error { return m.me.fs.Rename(m.path(other), m.path(kind)) })
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replica: %w", err)
	}
	return m.write(kind, cause)
}

// write makes a mark durable.
func (m marks) write(kind string, cause error) error {
	files, name := m.me.fs, m.path(kind)
	if f, err := files.Open(name, true); err == nil {
		_, _ = f.WriteAt(fmt.Appendln(nil, private.Text(cause)), 0) // the disk may be full
		_ = errors.Join(f.Sync(), f.Close())
	} else if m.me.giveSpare(name) != nil {
		return fmt.Errorf("replica: %w", err)
	}
	return files.SyncDir(m.dir())
}

// giveSpare renames the file that keepRoom has made, for a disk that takes no further one.
func (i *Identity) giveSpare(name string) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.fs.Rename(i.path+spareSuffix, name)
}

// clear removes a mark durably, if it exists.
func (m marks) clear(kind string) error {
	err := m.me.fs.Remove(m.path(kind))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	return m.me.fs.SyncDir(m.dir())
}

// ClearAll removes the marks of all kinds.
func (m marks) ClearAll() error {
	return errors.Join(m.clear(markCorrupt), m.clear(markRepairing), m.clear(markFlawed), m.clear(markComparing),
		m.clear(markFindings), m.clear(markResynced), m.clear(markUnsynced))
}
