package member

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftexample/storage"
)

// Remains describes the data of a member that does not run.
type Remains struct {
	ID      uint64
	Cluster string
	// Commit is the member's commit index. Later entries in its log may be committed, too.
	Commit uint64
}

// BackUpRemains writes a backup of the stopped member in dir, without changing dir. The backup has
// the state after all entries in the member's log, including those after its commit index.
//
// BackUpRemains copies the data into the directory scratch, which must not exist yet. It removes
// scratch at the end.
func BackUpRemains(dir, scratch string, w io.Writer) (left Remains, err error) {
	me, err := readIdentity(dir)
	if err != nil {
		return left, err
	}
	left = Remains{ID: me.ID, Cluster: me.Cluster}
	stored, err := hasEntries(filepath.Join(dir, databaseDir))
	if err == nil && !stored {
		err = usagef("%s holds no database", dir)
	}
	if err != nil {
		return left, err
	}
	if err := os.Mkdir(scratch, 0o700); err != nil {
		return left, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	if err := storage.Copy(scratch, filepath.Join(dir, databaseDir)); err != nil {
		return left, err
	}
	st, err := openStore(scratch, me)
	if err != nil {
		return left, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	hard, _, err := st.InitialState()
	if err != nil {
		return left, err
	}
	left.Commit = hard.GetCommit()
	state, err := kvstore.Replay(st, me.ID)
	if err != nil {
		return left, err
	}
	_, err = io.Copy(w, kvstore.NewBackup(me.Cluster, state))
	return left, errors.Join(err, state.Close())
}

func openStore(dir string, me identity) (*storage.Store, error) {
	return storage.Open(storage.Options{Dir: dir, ClusterID: ClusterID(me.Cluster), MemberID: me.ID})
}

// Restore fills dir with the state of a backup. Then dir is the data directory of the only member
// of a new cluster. dir must be empty. If Restore returns an error, do not use dir.
func Restore(dir, cluster string, only api.Member, backup io.Reader) (_ kvstore.Backup, err error) {
	if only.ID == 0 || cluster == "" {
		return kvstore.Backup{}, usagef("a restore requires a member id and a cluster name")
	}
	if err := raftnode.CheckPeerURL(only.URL); err != nil {
		return kvstore.Backup{}, usagef("member %d: %w", only.ID, err)
	}
	if used, err := hasEntries(dir); err != nil || used {
		return kvstore.Backup{}, errors.Join(err, usagef("%s is in use: choose an empty data directory", dir))
	}
	former, backup, err := kvstore.ClusterOf(backup)
	if err != nil {
		return kvstore.Backup{}, fmt.Errorf("restore: %w", err)
	}
	if former == cluster {
		return kvstore.Backup{}, usagef("the backup is from a cluster named %q: give the new one another name, "+
			"so that remaining members of the old cluster cannot connect to it",
			cluster)
	}
	me := identity{Format: identityFormat, ID: only.ID, Cluster: cluster, Stored: true, Life: newLife()}
	st, err := openStore(filepath.Join(dir, databaseDir), me)
	if err != nil {
		return kvstore.Backup{}, err
	}
	done, err := kvstore.Restore(st, backup, kvstore.Member{ID: only.ID, URL: only.URL})
	if err := errors.Join(err, st.Close()); err != nil {
		return kvstore.Backup{}, fmt.Errorf("restore: %w", err)
	}
	// Write the identity last. No member starts without it, so no member can use an incomplete
	// restore.
	return done, me.write(dir)
}
