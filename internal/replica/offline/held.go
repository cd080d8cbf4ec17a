package offline

import (
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/oldtext"
	"github.com/raft/raft/raftlog"
)

// The functions in this file are for raftctl, which copies and renames whole data directories. Unlike Inspect, they
// accept corrupt directories, and change no data.

// LockPath returns the file that a running member locks.
func LockPath(dir string) string { return filepath.Join(dir, "log", "LOCK") }

// memberFile matches the names that no application would choose, unlike replica.yaml or identity.json.
var memberFile = regexp.MustCompile(`^(identity\.json\.tmp|replica\.(witness|compared|(comparing|damaged|flawed|mending)-\d+|dropped-\d+-\d+\.jsonl))$`)

// HasRunIn reports whether a directory has a file that only a member writes, or an identity file that cannot be read.
func HasRunIn(dir string, entries []fs.DirEntry) bool {
	isOfMember := func(e fs.DirEntry) bool { return memberFile.MatchString(e.Name()) }
	if _, err := os.Stat(LockPath(dir)); err == nil || slices.ContainsFunc(entries, isOfMember) {
		return true
	}
	owner, err := ReadOwner(dir)
	return err != nil || owner.ID != 0
}

// Hold keeps members from starting in a directory, until release is called. The error matches raftlog.ErrLocked if
// the directory is in use.
func Hold(dir string) (release func() error, _ error) {
	if _, err := os.Stat(LockPath(dir)); errors.Is(err, fs.ErrNotExist) {
		return func() error { return nil }, nil // a running member has this file
	}
	lock, err := raftlog.OS().Lock(LockPath(dir))
	if err != nil {
		return nil, err
	}
	return lock.Close, nil
}

// Owner says to which member a data directory belongs.
type Owner struct {
	// ID is 0 if the identity file is missing or corrupt.
	ID uint64
	// TwoHistories is set if the member has stopped with raft.ErrTwoHistories.
	TwoHistories bool
}

// ReadOwner may be called while the member runs.
func ReadOwner(dir string) (Owner, error) {
	me, err := datadir.ReadIdentity(disk.ForReading(dir), dir)
	if err != nil {
		return Owner{}, unlessLost(err)
	}
	record := me.Get()
	twoHistories := oldtext.Loss(record.Lost[0]) == base.CauseTwoHistories || oldtext.Loss(record.Older) == base.CauseTwoHistories
	return Owner{ID: record.ID, TwoHistories: twoHistories}, nil
}

// LogSummary describes the log in a data directory. It is zero if the log is missing or corrupt.
type LogSummary struct {
	// Cluster is empty if the member has never joined one.
	Cluster   string
	Committed uint64
	// OfHost is set if the log has other groups than that of a single member.
	OfHost bool
}

// ReadHeldLog reads the log of a directory for which the caller has called Hold.
func ReadHeldLog(dir string) (LogSummary, error) {
	log, err := raftlog.Open(filepath.Join(dir, "log"), raftlog.Options{
		FS:       heldFS{disk.ForReading(dir)},
		ReadOnly: true,
		Logger:   slog.New(slog.DiscardHandler),
		OnDamage: func(*raftlog.Group) {},
	})
	if err != nil {
		return LogSummary{}, unlessLost(err)
	}
	summary, err := summarize(log)
	return summary, errors.Join(unlessLost(err), log.Close())
}

func summarize(log *raftlog.Log) (s LogSummary, _ error) {
	s.OfHost = hasGroupsOfHost(log)
	if !log.Has(0) {
		return s, nil
	}
	hs, _, err := log.Group(0).InitialState()
	if err != nil {
		return s, err
	}
	s.Committed = hs.GetCommit()
	record, err := engine.ReadRecord(log.Group(0))
	if record != nil {
		s.Cluster = record.Cluster.String()
	}
	return s, err
}

// unlessLost returns nil if err says that data is missing or corrupt. After any other error, the data may be intact.
func unlessLost(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, raft.ErrDataLoss) || errors.Is(err, raftlog.ErrNotLog) {
		return nil
	}
	return err
}

// heldFS is the file system of a directory whose lock the caller holds already.
type heldFS struct{ raftlog.FS }

func (heldFS) Lock(string) (io.Closer, error) { return io.NopCloser(nil), nil }
