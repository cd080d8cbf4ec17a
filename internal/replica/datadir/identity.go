package datadir

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// A member that has lost its directory must not begin again under its old id. It has forgotten its
// votes and the entries that it acknowledged, so it could help to elect a leader that lacks
// committed entries.
//
// To detect the loss, each new directory gets a random id. The other members store the directory id
// of each member, and refuse a member whose directory id has changed. A host stores an id only when
// a group has found that the other host is its member, never because that host has connected.

// Identity is the file that says to which member a directory belongs.
type Identity struct {
	fs   raftlog.FS
	path string

	mu     notify.Mutex // held while the file is changed
	record atomic.Pointer[IdentityRecord]

	commits commitSlots
}

// IdentityRecord is the content of the identity file, as JSON. Some fields were renamed, but their
// JSON keys were not.
type IdentityRecord struct {
	ID    uint64
	DirID string `json:"Life"`
	// LogID is the id of the log that belongs to this file. Earlier versions leave it out.
	LogID uint64 `json:"Log,omitempty"`
	// Founders are the first members of group 0. Earlier versions stored them here, not in the log.
	Founders map[uint64]string `json:",omitempty"`
	// DirIDs are the directory ids of the other members, as far as this one knows them.
	DirIDs map[uint64]string `json:"Lives"`
	Losses
}

// NewIdentity returns an identity that is not stored yet.
func NewIdentity(files raftlog.FS, dir string, record *IdentityRecord) *Identity {
	i := &Identity{fs: files, path: IdentityPath(dir)}
	i.record.Store(record)
	return i
}

// OpenIdentity reads the identity of a member. If the directory has none, OpenIdentity stores the
// given new one. But if the log was already used, a missing identity is an error.
func OpenIdentity(files raftlog.FS, dir string, fresh IdentityRecord, log *raftlog.Log) (*Identity, error) {
	fresh.LogID = log.ID()
	i, err := ReadIdentity(files, dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) && len(log.Groups()) > 0:
		return nil, fmt.Errorf("%w: Dir: %s is missing, but the member's Raft log exists: if the file was only moved, "+
			"move it back; otherwise replace the member", base.ErrConfig, IdentityPath(dir))
	case errors.Is(err, fs.ErrNotExist):
		i = NewIdentity(files, dir, &fresh)
		return i, i.update(func(*IdentityRecord) {})
	case err != nil:
		return nil, err
	case i.Get().ID != fresh.ID:
		return nil, fmt.Errorf("%w: Dir: %s holds the data of member %d, not %d: a new member needs a directory of its own", base.ErrConfig, dir, i.Get().ID, fresh.ID)
	}
	if err := i.CheckOwns(log); err != nil {
		return nil, err
	}
	// An earlier process may have ended between the rename of the file and the sync of its name.
	if err := files.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if i.Get().LogID == 0 {
		_ = i.update(func(r *IdentityRecord) { r.LogID = log.ID() }) // the disk may be full; the next start tries again
	}
	i.renewSpare() // the reserved room may be missing after a crash or an upgrade
	return i, nil
}

// CheckOwns returns an error if the log comes from another directory.
func (i *Identity) CheckOwns(log *raftlog.Log) error {
	if own := i.Get().LogID; own != 0 && own != log.ID() {
		return fmt.Errorf("%w: Dir: the Raft log and %s come from different directories: put the matching files back, "+
			"or replace this member", base.ErrConfig, i.path)
	}
	return nil
}

// IdentityPath returns the path of the identity file of a directory.
func IdentityPath(dir string) string { return filepath.Join(dir, "identity.json") }

// CheckLog returns an error if a member has run here, but its log is gone, for example because a
// file system is not mounted. The identity file is created only after the log. So if that file
// exists, the log must exist, too.
func CheckLog(files raftlog.FS, dir string) error {
	_, err := disk.ReadFile(files, IdentityPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return Explain(dir, fmt.Errorf("replica: %w", err))
	}
	log := filepath.Join(dir, "log")
	names, err := files.List(log)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Explain(dir, fmt.Errorf("replica: %w", err))
	}
	// Look for *.log files, not for any file: even a new file system contains lost+found.
	// macOS keeps the attributes of NAME in ._NAME.
	if slices.ContainsFunc(names, func(name string) bool { return filepath.Ext(name) == ".log" && !strings.HasPrefix(name, "._") }) {
		return nil
	}
	return fmt.Errorf("%w: Dir: a member has run in %s, but its log in %s is gone. If the log's file system is "+
		"not mounted, mount it. Otherwise, replace this member", base.ErrConfig, dir, log)
}

// ReadIdentity reads the identity file of a member. A missing file is an error.
func ReadIdentity(files raftlog.FS, dir string) (*Identity, error) {
	record := &IdentityRecord{}
	i := NewIdentity(files, dir, record)
	data, err := disk.ReadFile(files, i.path)
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if err = json.Unmarshal(data, record); err == nil && record.DirID == "" {
		err = errors.New("the file has no directory id")
	}
	if err != nil {
		return nil, base.AsDataLoss(fmt.Errorf("%w: Dir: %s is corrupt, so this member must be replaced: %w", base.ErrConfig, i.path, err))
	}
	return i, nil
}

// Get returns the durable record. The maps in it are never changed.
func (i *Identity) Get() IdentityRecord { return *i.record.Load() }

// DirOf returns the stored directory id of another host, or "".
func (i *Identity) DirOf(host uint64) string { return i.record.Load().DirIDs[host] }

// update changes the record durably.
func (i *Identity) update(change func(*IdentityRecord)) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	next := i.Get()
	next.DirIDs = map[uint64]string{}
	maps.Copy(next.DirIDs, i.Get().DirIDs)
	change(&next)
	data, err := json.MarshalIndent(next, "", "\t")
	if err == nil {
		err = i.write(data)
	}
	if err != nil {
		return fmt.Errorf("replica: %s: %w", i.path, err)
	}
	i.record.Store(&next)
	return nil
}

// Note stores the directory ids of other hosts. An id that is stored already never changes.
func (i *Identity) Note(dirs map[uint64]string) error {
	return i.update(func(r *IdentityRecord) {
		for host, dir := range dirs {
			r.DirIDs[host] = cmp.Or(r.DirIDs[host], dir)
		}
	})
}

// write replaces the file. After a crash, it has either the old or the new content.
func (i *Identity) write(data []byte) error {
	f, err := i.fs.Open(i.path+spareSuffix, true)
	if err != nil {
		return err
	}
	reserved, err := f.Size()
	if err == nil {
		_, err = f.WriteAt(slices.Concat(data, bytes.Repeat([]byte(" "), max(0, int(reserved)-len(data)))), 0)
	}
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := oserr.RetryInUse(func() error { return i.fs.Rename(i.path+spareSuffix, i.path) }); err != nil {
		return err
	}
	i.keepRoom(len(data))
	return i.fs.SyncDir(filepath.Dir(i.path))
}

// The next content of the identity file is written to a file whose name ends in spareSuffix.
const spareSuffix = ".tmp"

// spareRoom is enough for the directory ids of about a hundred more members.
const spareRoom = 4096

// keepRoom reserves disk space for the next call of write, by creating the temporary file in
// advance. So even with a full disk, this member can store the directory id of a new member. If it
// could not, it would have to refuse all new members, even the one that is to replace it.
func (i *Identity) keepRoom(size int) {
	// Ignore errors: without the reserved room, write fails only if the disk is full.
	if f, err := i.fs.Open(i.path+spareSuffix, true); err == nil {
		_, _ = f.WriteAt(make([]byte, size+spareRoom), 0)
		_ = f.Close()
	}
}

// renewSpare calls keepRoom unless its file exists.
func (i *Identity) renewSpare() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if spare, _ := disk.ReadFile(i.fs, i.path+spareSuffix); len(spare) < spareRoom {
		i.keepRoom(spareRoom)
	}
}

// FS returns the file system of the directory.
func (i *Identity) FS() raftlog.FS { return i.fs }

// Dir returns the path of the directory.
func (i *Identity) Dir() string { return filepath.Dir(i.path) }

// Path returns the path of the identity file.
func (i *Identity) Path() string { return i.path }

// Reread returns what the file holds now.
func (i *Identity) Reread() (*Identity, error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return ReadIdentity(i.fs, i.Dir())
}

// Rewrite writes the file again.
func (i *Identity) Rewrite() error { return i.update(func(*IdentityRecord) {}) }

// StoredID returns the id in the identity file of a directory, or `drawn` if there is no such file.
func StoredID(files raftlog.FS, dir string, drawn uint64) (uint64, error) {
	i, err := ReadIdentity(files, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return drawn, nil
	} else if err != nil {
		return 0, err
	}
	return i.Get().ID, nil
}

// Expel makes this host refuse the connections of other members.
func (i *Identity) Expel(others []uint64, members *membership.Membership) error {
	return i.update(func(r *IdentityRecord) {
		// An older copy may know members that its log does not name. What they have heard of it must not end it again.
		maps.DeleteFunc(r.DirIDs, func(other uint64, dir string) bool {
			_, removed := members.Removed[other]
			return !removed && dir != wire.ExpelledDirID
		})
		for _, other := range others {
			r.DirIDs[other] = wire.ExpelledDirID
		}
	})
}
