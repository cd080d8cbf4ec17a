package kvstore

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

// A backup is a frame with the name of the cluster, followed by a snapshot stream. Backups of
// earlier versions have no name.

// NewBackup returns a backup: the name of the cluster, followed by the given snapshot stream.
func NewBackup(cluster string, state io.Reader) io.Reader {
	return io.MultiReader(bytes.NewReader(appendFrame(nil, frameCluster, []byte(cluster))), state)
}

// ClusterOf returns the name of the backup's cluster, or "" if the backup has no name. ClusterOf
// consumes the beginning of the backup, so it also returns a new reader of the whole backup. An
// error matches ErrSnapshotFormat, or comes from reading the backup.
func ClusterOf(backup io.Reader) (cluster string, whole io.Reader, err error) {
	var seen bytes.Buffer
	in := snapshotStream{src: io.TeeReader(backup, &seen)}
	kind, payload, err := in.frame()
	if err != nil {
		return "", nil, err
	}
	if kind == frameCluster {
		cluster = string(payload)
	}
	return cluster, io.MultiReader(&seen, backup), nil
}

// Backup describes the contents of a backup.
type Backup struct {
	// Metadata has the index, term and configuration of the state.
	Metadata *raftpb.SnapshotMetadata
	// Records is the number of records in the backup: keys, members and others.
	Records uint64
}

// CheckBackup reads and checks a whole backup, and describes its contents. An error matches
// ErrSnapshotFormat, or comes from src.
func CheckBackup(src io.Reader) (Backup, error) {
	var last []byte
	in := snapshotStream{src: src, set: func(key, _ []byte) error {
		if last != nil && bytes.Compare(key, last) <= 0 {
			return badSnapshot("records are out of order")
		}
		last = append(last[:0], key...)
		return nil
	}}
	meta, err := in.header(true)
	if err != nil {
		return Backup{}, err
	}
	if err := in.body(); err != nil {
		return Backup{}, err
	}
	return Backup{Metadata: meta, Records: in.records}, nil
}

// Restore writes the contents of a backup to st, which must be new. Afterwards, st belongs to a new
// cluster whose only member is the given one. An error matches ErrSnapshotFormat, or comes from src
// or the storage. After an error, st may be unusable.
func Restore(st *storage.Store, src io.Reader, only Member) (Backup, error) {
	if !st.IsNew() {
		return Backup{}, errors.New("kvstore: cannot restore a backup into a store that is not new")
	}
	in := snapshotStream{src: src}
	meta, err := in.header(true)
	if err != nil {
		return Backup{}, err
	}
	restored := proto.CloneOf(meta)
	restored.ConfState = &raftpb.ConfState{Voters: []uint64{only.ID}}
	staging, err := st.Stage(restored)
	if err != nil {
		return Backup{}, err
	}
	swap := memberSwap{set: staging.Set, only: only}
	in.set = swap.take
	err = in.body()
	if err == nil {
		err = swap.finish()
	}
	if err != nil {
		return Backup{}, errors.Join(err, staging.Abort())
	}
	if err := staging.Finish(); err != nil {
		return Backup{}, err
	}
	err = st.Save(raft.Ready{
		Snapshot:  &raftpb.Snapshot{Metadata: restored},
		HardState: &raftpb.HardState{Term: restored.GetTerm(), Commit: restored.GetIndex()},
		MustSync:  true,
	})
	return Backup{Metadata: meta, Records: in.records}, err
}

// memberSwap passes on the records of a backup, but replaces the members of the old cluster with
// the only member of the new one.
type memberSwap struct {
	set  func(key, value []byte) error
	only Member
	done bool
}

func (s *memberSwap) take(key, value []byte) error {
	if key[0] == kindMember {
		return nil
	}
	if key[0] > kindMember {
		if err := s.finish(); err != nil {
			return err
		}
	}
	return s.set(key, value)
}

// finish adds the record of the new member, unless that has happened already.
func (s *memberSwap) finish() error {
	if s.done {
		return nil
	}
	s.done = true
	return s.set(memberKey(s.only.ID), []byte(s.only.URL))
}

// replayBytes limits the size of the log entries that are applied at a time.
const replayBytes = 4 << 20

// Replay applies the whole log of st to the state machine of st, including entries that are not
// known to be committed. It returns a snapshot stream of the result: the state that the member
// would have if it led a cluster alone. Replay changes st, so pass a copy that no member uses.
func Replay(st *storage.Store, id uint64) (*SnapshotReader, error) {
	machine := New(st)
	hard, conf, err := st.InitialState()
	if err != nil {
		return nil, err
	}
	if conf == nil {
		// The member has no configuration yet, but a backup needs one. Use a placeholder, which
		// Restore replaces.
		conf = &raftpb.ConfState{Voters: []uint64{id}}
	}
	last, err := st.LastIndex()
	if err != nil {
		return nil, err
	}
	if last > hard.GetCommit() {
		hard.Commit = last
		if err := st.Save(raft.Ready{HardState: hard}); err != nil {
			return nil, err
		}
	}
	keep := func(raftpb.ConfChangeI) (*raftpb.ConfState, error) { return conf, nil }
	for next := machine.Applied() + 1; next <= last; {
		entries, err := st.Entries(next, last+1, replayBytes)
		if err != nil {
			return nil, err
		}
		next += uint64(len(entries))
		if _, err := machine.Apply(entries, keep); err != nil {
			return nil, fmt.Errorf("replay: %w", err)
		}
	}
	return machine.OpenSnapshot()
}
