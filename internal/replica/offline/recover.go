package offline

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Recovery has the fields of replica.Recovery, which describes them.
type Recovery struct{ ID, Kept, Committed uint64 }

// Recover implements replica.Recover.
func Recover(dir string, force bool) (r *Recovery, err error) {
	err = withLog(dir, func(me *datadir.Identity, log *raftlog.Log) (err error) {
		if hasGroupsOfHost(log) {
			// Other groups may need the connections that Recover would refuse.
			return fmt.Errorf("%w: %s is the data directory of a multi-group Host: use RecoverGroups", base.ErrConfig, dir)
		}
		r, err = recoverSingle(me, log, 0, force)
		return err
	})
	return r, engine.ExplainLoss("member", err)
}

// recoverSingle recovers the member of replica.Open. Unlike other hosts of a group, its peers have no reason to run.
func recoverSingle(me *datadir.Identity, log *raftlog.Log, before uint64, force bool) (*Recovery, error) {
	if err := refuseCorrupt(me.Marks(0)); err != nil {
		return nil, err // a damaged member may be unable to tell its peers
	}
	if !force {
		if err := refuseBesideMembers(me, log); err != nil {
			return nil, err
		}
	}
	return recoverGroup(me, log, 0, before, true)
}

// hasGroupsOfHost reports whether a log has other groups than that of a single member.
func hasGroupsOfHost(log *raftlog.Log) bool {
	return slices.ContainsFunc(log.Groups(), func(id uint64) bool { return id != 0 && !datadir.IsPage(id) })
}

// RecoverGroups implements replica.RecoverGroups.
func RecoverGroups(dir string, groups ...uint64) (map[uint64]Recovery, error) {
	return recoverGroups(dir, groups, 0)
}

func recoverGroups(dir string, groups []uint64, before uint64) (map[uint64]Recovery, error) {
	recovered := map[uint64]Recovery{}
	err := withLog(dir, func(me *datadir.Identity, log *raftlog.Log) error {
		if i := slices.IndexFunc(groups, func(id uint64) bool { return !log.Has(id) }); i >= 0 {
			return fmt.Errorf("%w: %s has no data for group %d", base.ErrConfig, dir, groups[i])
		}
		for _, id := range groups {
			r, err := recoverGroup(me, log, id, before, false)
			if err != nil {
				return fmt.Errorf("group %d: %w", id, err)
			}
			recovered[id] = *r
		}
		return nil
	})
	return recovered, err
}

// withLog calls f with the log of a host that is not running.
func withLog(dir string, f func(*datadir.Identity, *raftlog.Log) error) error {
	files := disk.Of(dir)
	me, err := datadir.ReadIdentity(files, dir)
	if err != nil {
		return err
	}
	if err := datadir.CheckLog(files, dir); err != nil {
		return err // raftlog.Open would create an empty log, and the member would forget how it has voted
	}
	quiet := slog.New(slog.DiscardHandler)
	log, err := raftlog.Open(filepath.Join(dir, "log"), raftlog.Options{
		FS:       files,
		Logger:   quiet,
		FileSize: datadir.LogFileSize,
		OnDamage: func(*raftlog.Group) {},
	})
	if err != nil {
		return err
	}
	if err = me.CheckOwns(log); err == nil {
		err = f(me, log)
	}
	return errors.Join(err, log.Close())
}

// recoverGroup appends committed changes that remove all members but this one. `alone` means that no
// other group uses the directory. In that case, this host will also refuse all connections from the
// removed members. Unless `before` is 0, it drops the commands from that index on.
func recoverGroup(me *datadir.Identity, log *raftlog.Log, number, before uint64, alone bool) (*Recovery, error) {
	id, group := me.Get().ID, log.Group(number)
	if err := refuseCorrupt(me.Marks(number)); err != nil {
		return nil, err
	}
	files, err := snapshot.OpenDir(me.FS(), snapshot.Path(me.Dir(), number), number)
	if err != nil {
		return nil, err
	}
	members, newest, err := datadir.LastMembership(files, group)
	if err != nil {
		return nil, err
	}
	hs, _, err := group.InitialState()
	if err != nil {
		return nil, err
	}
	last, err := group.LastIndex()
	if err != nil {
		return nil, err
	}
	if hs == nil || members.Addresses[id] == "" {
		return nil, fmt.Errorf("replica: %s: member %d has never been added to the cluster, or was removed: "+
			"choose another member's data directory", me.Dir(), id)
	}
	result := &Recovery{ID: id, Kept: last, Committed: hs.Commit}
	changes, err := engine.ExpelOthers(id, members)
	if err != nil {
		return nil, err
	}
	next := &raftpb.HardState{Term: hs.Term + 1, Commit: last + uint64(len(changes)), Incarnation: hs.Incarnation}
	var entries []*raftpb.Entry
	if before > 0 {
		if entries, err = (cut{me: me, log: group, files: files, first: before, last: last, snapshot: newest, term: next.Term}).prepare(); err != nil {
			return nil, err
		}
	}
	for i, change := range changes {
		data, err := proto.Marshal(change)
		if err != nil {
			return nil, err
		}
		entries = append(entries, &raftpb.Entry{Type: change.EntryType(), Term: next.Term, Index: last + 1 + uint64(i), Data: data})
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(members.Addresses)), func(other uint64) bool { return other == id })
	// Refuse connections from the other members first, and only then remove them in the log. In this
	// order, they never get an answer from the recovered member.
	if alone {
		err = me.Expel(others, members)
	}
	var b raftlog.Batch
	if err == nil && len(entries) > 0 {
		err = b.Save(group, nil, entries, next)
	}
	if err == nil {
		err = engine.AddRecovered(&b, group, id, next.Commit, members, others, rand.Uint64)
	}
	if err != nil {
		return nil, err
	}
	if err := log.Write(&b); err != nil {
		return nil, err
	}
	if me.Get().Check(number) != nil { // last, so that a crash cannot let it vote in its former cluster
		err = me.Forgive(number, alone)
	}
	return result, err
}

// refuseCorrupt keeps a damaged member from expelling those that could repair it.
func refuseCorrupt(m datadir.Marks) error {
	cause, err := m.Read(datadir.MarkCorrupt)
	if cause == nil {
		return err
	}
	d := &engine.Corruption{Cause: cause, Mark: m.Path(datadir.MarkCorrupt)}
	return fmt.Errorf("%w. This member cannot be recovered while its state is corrupt: choose another member. To "+
		"repair this member instead, start it together with a healthy member. Alternatively, %s", d, d.Remedies())
}
