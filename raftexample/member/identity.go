package member

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/internal/sys/wholefile"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftexample/storage"
)

// identityFile is the file in a data directory that says which member the directory belongs to.
const identityFile = "member.json"

const identityFormat = 1

// identity is what a member must know before it opens its database.
type identity struct {
	Format  int    `json:"format"`
	ID      uint64 `json:"id"`
	Cluster string `json:"cluster"`
	// Joined: the member was added to an existing cluster. It must never bootstrap a new one, even
	// if it stopped before it had heard from the others.
	Joined bool `json:"joined"`
	// Removed: the member has learned that it was removed.
	Removed bool `json:"removed"`
	// Stored: the member has created its database. If the database is missing later, the member
	// must not start, because the other members rely on the votes and entries that were in it.
	Stored bool `json:"stored"`
	// Life is a random number that identifies this data directory. Lives has the same for the other
	// members, by id. Members exchange these numbers before their first start: see awaitAdmission.
	Life  string            `json:"life,omitempty"`
	Lives map[uint64]string `json:"lives,omitempty"`
	// Admitted: a majority of the other members knows this data directory, so the member may start.
	Admitted bool `json:"admitted,omitempty"`
	// Founders are the first members of the cluster, if they are known.
	Founders []uint64 `json:"founders,omitempty"`
	// Checksum covers the other fields. It is empty in memory, and in files of earlier versions.
	Checksum string `json:"checksum,omitempty"`
}

// databaseDir is the directory of the member's database, within its data directory.
const databaseDir = "db"

// claim makes dir the data directory of the member, or checks that it already is.
func claim(dir string, id uint64, cluster string, join bool) (identity, error) {
	me, err := readIdentity(dir)
	stored, readErr := hasEntries(filepath.Join(dir, databaseDir))
	// If the member has never started, no other member relies on its cluster name yet. So the
	// operator may still correct a wrong name.
	misnamed := err == nil && me.ID == id && me.Cluster != cluster && !me.Admitted && !me.Stored && !stored
	isNew := errors.Is(err, fs.ErrNotExist) || misnamed
	switch {
	case readErr != nil:
		return me, readErr
	case isNew && stored:
		return me, usagef("%s holds a database, but the member's identity file %s is missing: restore that file, "+
			"or replace this member by a new one with another id and an empty data directory",
			dir, identityFile)
	case isNew:
		me = identity{Format: identityFormat, ID: id, Cluster: cluster, Life: newLife()}
	case err != nil:
		return me, err
	case me.Format != identityFormat:
		return me, usagef("data directory %s has format %d, but this binary supports format %d: use the version that wrote it",
			dir, me.Format, identityFormat)
	case me.ID != id || me.Cluster != cluster:
		return me, usagef("%s belongs to member %d of cluster %q: start with that id and cluster name, "+
			"or choose another data directory for member %d of %q",
			dir, me.ID, me.Cluster, id, cluster)
	case me.Removed:
		return me, fmt.Errorf("%w: member %d, whose data is in %s; to add a member, "+
			"choose an id that was never used and an empty data directory",
			raftnode.ErrRemoved, id, dir)
	}
	if me.Stored && !stored {
		return me, usagef("the database of member %d in %s is gone, but the other members rely on its contents: restore it, "+
			"or replace this member by a new one with another id and an empty data directory",
			id, dir)
	}
	if !isNew && me.Life != "" && (me.Joined || !join) {
		return me, nil
	}
	if me.Life == "" { // the file is from an earlier version
		me.Life = newLife()
	}
	me.Joined = me.Joined || join
	return me, me.write(dir)
}

// hasEntries reports whether dir is a directory that is not empty.
func hasEntries(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(entries) > 0, err
}

func readIdentity(dir string) (identity, error) {
	var me identity
	path := filepath.Join(dir, identityFile)
	data, err := fileread.WholeAt(path)
	if err != nil {
		return me, err
	}
	var version struct {
		Format int `json:"format"`
	}
	if json.Unmarshal(data, &version) == nil && version.Format > identityFormat {
		return identity{Format: version.Format}, nil // the caller refuses a later format
	}
	if me, err = decodeIdentity(data); err != nil {
		return me, usagef("%s is corrupt (%w): restore it, "+
			"or replace this member by a new one with another id and an empty data directory", path, err)
	}
	return me, nil
}

// encode returns the contents of identityFile, with the checksum.
func (me identity) encode() ([]byte, error) {
	me.Checksum = ""
	data, err := json.Marshal(me)
	if err != nil {
		return nil, err
	}
	me.Checksum = fmt.Sprintf("%08x", crc32.Checksum(data, crc32.MakeTable(crc32.Castagnoli)))
	data, err = json.Marshal(me)
	return append(data, '\n'), err
}

// decodeIdentity decodes the contents of identityFile. It returns an error if any bit has changed.
// Files of earlier versions have no checksum. For these, decodeIdentity only checks the names of
// the fields.
func decodeIdentity(data []byte) (identity, error) {
	var me identity
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(&me); err != nil {
		return identity{}, err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return identity{}, errors.New("unexpected trailing data in the identity file")
	}
	if me.Checksum == "" {
		return me, nil
	}
	whole, err := me.encode()
	if err == nil && !bytes.Equal(data, whole) {
		err = errors.New("checksum mismatch in the identity file")
	}
	me.Checksum = ""
	return me, err
}

// write replaces identityFile in dir atomically and durably.
func (me identity) write(dir string) error {
	data, err := me.encode()
	if err != nil {
		return err
	}
	if err := storage.MkdirAll(dir); err != nil {
		return err
	}
	return wholefile.Write(filepath.Join(dir, identityFile), 0o600, func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}
