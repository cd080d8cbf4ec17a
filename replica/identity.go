package replica

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/raft/raft/raftlog"
)

// A member that has lost its directory must not begin again under its old id. It has forgotten its
// votes and the entries that it acknowledged, so it could help to elect a leader that lacks
// committed entries.
//
// To detect the loss, each new directory gets a random id. The other members store the directory id
// of each member, and refuse a member whose directory id has changed.

// identity is the file that says to which member a directory belongs.
type identity struct {
	path string

	mu     sync.Mutex
	record identityRecord
}

// identityRecord is the content of the identity file, as JSON. Some fields were renamed, but their
// JSON keys were not.
type identityRecord struct {
	ID    uint64
	DirID string `json:"Life"`
	// Founders are the first members of group 0. Earlier versions stored them here, not in the log.
	Founders map[uint64]string `json:",omitempty"`
	// DirIDs are the directory ids of the other members, as far as this one knows them.
	DirIDs map[uint64]string `json:"Lives"`
}

// openIdentity reads the identity of a member. If the directory has none, openIdentity creates one
// with a new directory id. But if the log was already used, a missing identity is an error.
func openIdentity(dir string, id uint64, used bool) (*identity, error) {
	i, err := readIdentity(dir)
	switch {
	case errors.Is(err, fs.ErrNotExist) && used:
		return nil, fmt.Errorf("%w: Dir: %s is gone, but the log of that member is there: if the file was only moved, move it back; otherwise replace the member", ErrConfig, identityPath(dir))
	case errors.Is(err, fs.ErrNotExist):
		i = &identity{path: identityPath(dir)}
		return i, i.update(func(r *identityRecord) { *r = identityRecord{ID: id, DirID: rand.Text()} })
	case err != nil:
		return nil, err
	case i.record.ID != id:
		return nil, fmt.Errorf("%w: Dir: %s holds the data of member %d, not %d", ErrConfig, dir, i.record.ID, id)
	}
	if spare, err := os.Stat(i.path + unfinishedSuffix); err != nil || spare.Size() < spareRoom {
		keepRoom(i.path, spareRoom) // the reserved room may be missing after a crash or an upgrade
	}
	return i, nil
}

func identityPath(dir string) string { return filepath.Join(dir, "identity.json") }

// checkLog returns an error if a member has run here, but its log is gone, for example because a
// file system is not mounted. The identity file is created only after the log. So if that file
// exists, the log must exist, too.
func checkLog(dir string) error {
	if _, err := os.Stat(identityPath(dir)); err != nil {
		return nil
	}
	log := filepath.Join(dir, "log")
	files, err := os.ReadDir(log)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	// Look for *.log files, not for any file: even a new file system contains lost+found.
	if slices.ContainsFunc(files, func(f fs.DirEntry) bool { return filepath.Ext(f.Name()) == ".log" }) {
		return nil
	}
	return fmt.Errorf("%w: Dir: a member has run in %s, but its log in %s is gone: mount its file system, or replace this member", ErrConfig, dir, log)
}

// readIdentity reads the identity file of a member. A missing file is an error.
func readIdentity(dir string) (*identity, error) {
	i := &identity{path: identityPath(dir)}
	data, err := os.ReadFile(i.path)
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	if err := json.Unmarshal(data, &i.record); err != nil {
		return nil, fmt.Errorf("replica: %s: %w", i.path, err)
	}
	return i, nil
}

// get returns the record. The maps in it are never changed.
func (i *identity) get() identityRecord {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.record
}

// update changes the record durably. If a host uses the identity, the caller must hold the mutex.
func (i *identity) update(change func(*identityRecord)) error {
	next := i.record
	next.DirIDs = map[uint64]string{}
	maps.Copy(next.DirIDs, i.record.DirIDs)
	change(&next)
	data, err := json.MarshalIndent(next, "", "\t")
	if err != nil {
		return fmt.Errorf("replica: %s: %w", i.path, err)
	}
	if err := writeFile(i.path, data); err != nil {
		return fmt.Errorf("replica: %w", err)
	}
	i.record = next
	return nil
}

// note reports whether another member still has the directory id that it had at its first
// connection. If this is its first connection, note stores the id.
func (i *identity) note(id uint64, dirID string) (same bool, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if known := i.record.DirIDs[id]; known != "" {
		return known == dirID, nil
	}
	return true, i.update(func(r *identityRecord) { r.DirIDs[id] = dirID })
}

// writeFile replaces a file. After a crash, the file has either the old or the new content.
func writeFile(path string, data []byte) error {
	f, err := os.OpenFile(path+unfinishedSuffix, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err = errors.Join(err, f.Truncate(int64(len(data))), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	keepRoom(path, len(data))
	return raftlog.OS().SyncDir(filepath.Dir(path))
}

// spareRoom is enough for the directory ids of about a hundred more members.
const spareRoom = 4096

// keepRoom reserves disk space for the next call of writeFile, by creating the temporary file in
// advance. So even with a full disk, this member can store the directory id of a new member. If it
// could not, it would have to refuse all new members, even the one that is to replace it.
func keepRoom(path string, size int) {
	// Ignore errors: without the reserved room, writeFile fails only if the disk is full.
	_ = os.WriteFile(path+unfinishedSuffix, make([]byte, size+spareRoom), 0o644)
}
