package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/confchange"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Recovery describes the new cluster that Recover has made.
type Recovery struct {
	// ID is the only member of the new cluster.
	ID uint64
	// Kept is the index of the last command that the member had stored. All later commands are
	// lost, even if the old cluster had answered them.
	Kept uint64
	// Committed is the index of the last command that the member knew to be committed. The commands
	// after it, up to Kept, take effect too, even if no caller got an answer.
	Committed uint64
}

// Recover makes a new cluster from one member's directory. Use it when a majority of the members is
// lost for good. The member must not be running. Choose the member with the newest log: see Inspect
// and Status.CompareLog. After Recover, open that member, and add new members. It may have a new
// address in its Config. The new cluster has a new id.
//
// Stop the other old members before you call Recover. If a majority of them still works, there will
// be two clusters. The old members can never come back, because the recovered member refuses their
// connections.
//
// For the directory of a Host, the error matches ErrConfig: use RecoverGroups.
func Recover(dir string) (r *Recovery, err error) {
	err = withLog(dir, func(me *identity, log *raftlog.Log) (err error) {
		if slices.ContainsFunc(log.Groups(), func(id uint64) bool { return id != 0 && !isPage(id) }) {
			// Other groups may need the connections that Recover would refuse.
			return fmt.Errorf("%w: %s holds groups of a Host: use RecoverGroups", ErrConfig, dir)
		}
		r, err = recoverGroup(me, log, 0, true)
		return err
	})
	return r, err
}

// RecoverGroups is like Recover, for some groups of a Host that is not running. Recover each group
// only on the host that has the newest log of that group. After an error, repeat the call.
func RecoverGroups(dir string, groups ...uint64) (map[uint64]Recovery, error) {
	recovered := map[uint64]Recovery{}
	err := withLog(dir, func(me *identity, log *raftlog.Log) error {
		if i := slices.IndexFunc(groups, func(id uint64) bool { return !log.Has(id) }); i >= 0 {
			return fmt.Errorf("%w: %s has no data of group %d", ErrConfig, dir, groups[i])
		}
		for _, id := range groups {
			r, err := recoverGroup(me, log, id, false)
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
func withLog(dir string, f func(*identity, *raftlog.Log) error) error {
	files := disk.Of(dir)
	me, err := readIdentity(files, dir)
	if err != nil {
		return err
	}
	if err := checkLog(files, dir); err != nil {
		return err // raftlog.Open would create an empty log, and the member would forget how it has voted
	}
	quiet := slog.New(slog.DiscardHandler)
	log, err := raftlog.Open(filepath.Join(dir, "log"), raftlog.Options{FS: files, Logger: quiet, FileSize: logFileSize, OnDamage: func(*raftlog.Group) {}})
	if err != nil {
		return err
	}
	if err = me.checkOwns(log); err == nil {
		err = f(me, log)
	}
	return errors.Join(err, log.Close())
}

// recoverGroup appends committed changes that remove all members but this one. `alone` means that no
// other group uses the directory. In that case, this host will also refuse all connections from the
// removed members.
func recoverGroup(me *identity, log *raftlog.Log, number uint64, alone bool) (*Recovery, error) {
	id, group := me.get().ID, log.Group(number)
	files, err := openSnapshotDir(me.fs, snapshotPath(filepath.Dir(me.path), number), number)
	if err != nil {
		return nil, err
	}
	members, _, err := lastMembership(files, group)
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
	if hs == nil || members.addresses[id] == "" {
		return nil, fmt.Errorf("replica: %s: member %d has never been added, or was removed: choose another directory", filepath.Dir(me.path), id)
	}
	result := &Recovery{ID: id, Kept: last, Committed: hs.Commit}
	changes, err := expelOthers(id, members)
	if err != nil {
		return nil, err
	}
	next := &raftpb.HardState{Term: hs.Term + 1, Commit: last + uint64(len(changes)), Incarnation: hs.Incarnation}
	var entries []*raftpb.Entry
	for i, change := range changes {
		data, err := proto.Marshal(change)
		if err != nil {
			return nil, err
		}
		entries = append(entries, &raftpb.Entry{Type: change.EntryType(), Term: next.Term, Index: last + 1 + uint64(i), Data: data})
	}
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(members.addresses)), func(other uint64) bool { return other == id })
	// Refuse connections from the other members first, and only then remove them in the log. In this
	// order, they never get an answer from the recovered member.
	if alone {
		err = me.update(func(r *identityRecord) {
			for _, other := range others {
				r.DirIDs[other] = "refused since a recovery"
			}
		})
	}
	var b raftlog.Batch
	if err == nil && len(entries) > 0 {
		err = b.Save(group, nil, entries, next)
	}
	if err == nil {
		err = addRecovered(&b, group, me.get(), members.addresses[id], others)
	}
	if err != nil {
		return nil, err
	}
	return result, log.Write(&b)
}

// addRecovered adds the record of a recovered cluster to a batch. The new id shuts out all former
// members, even those that this log does not name. Earlier versions compare the founders instead, so
// the record also names a founder that no other cluster has.
func addRecovered(b *raftlog.Batch, log *raftlog.Group, me identityRecord, address string, expelled []uint64) error {
	former, err := readRecord(log)
	if err != nil {
		return err
	}
	id := clusterID(max(1, rand.Uint64()))
	r := &groupRecord{
		lineage:  lineage{Founders: map[uint64]string{me.ID: address, uint64(id): ""}, Cluster: id, Key: newKey(rand.Uint64())},
		Expelled: expelled, Recovered: true,
	}
	if former != nil {
		r.Expelled = append(r.Expelled, former.Expelled...) // Recover may be repeated after an error
	}
	return r.addTo(b, log)
}

// lastMembership returns the members after the last entry of the log, even if it is not committed.
// It also returns the index of the newest snapshot, or 0.
func lastMembership(files *snapshotDir, log *raftlog.Group) (_ *membership, snapshot uint64, _ error) {
	usable, err := usableSnapshots(slog.New(slog.DiscardHandler), files, log)
	if err != nil {
		return nil, 0, err
	}
	members := &membership{}
	if len(usable) > 0 {
		newest := usable[len(usable)-1]
		members, snapshot = newest.members, newest.Index
	}
	last, err := log.LastIndex()
	if err != nil {
		return nil, 0, err
	}
	for first := snapshot + 1; first <= last; {
		entries, err := log.Entries(first, last+1, steadyPiece)
		if err != nil {
			return nil, 0, err
		}
		for _, e := range entries {
			if e.Type == raftpb.EntryNormal {
				continue
			}
			cc, err := raftpb.DecodeConfChange(e)
			if err != nil {
				return nil, 0, err
			}
			if next, err := members.try(cc.AsV2()); err == nil { // a change that is not legal has no effect
				members = next
			}
		}
		first += uint64(len(entries))
	}
	return members, snapshot, nil
}

// try returns the membership after a change, or the reason why the change is not legal.
func (m *membership) try(change *raftpb.ConfChangeV2) (*membership, error) {
	conf, err := confchange.FromConfState(m.conf)
	if err != nil {
		return nil, err
	}
	if conf, err = conf.Next(change); err != nil {
		return nil, err
	}
	return m.after(change, conf.ConfState())
}

// expelOthers returns the changes after which the member with this id is the only one.
func expelOthers(id uint64, members *membership) (changes []*raftpb.ConfChangeV2, err error) {
	add := func(change *raftpb.ConfChangeV2) {
		if err == nil {
			members, err = members.try(change)
			changes = append(changes, change)
		}
	}
	leave := &raftpb.ConfChangeV2{}
	if len(members.conf.VotersOutgoing) > 0 {
		add(leave)
	}
	if err != nil {
		return nil, err
	}
	expel := &raftpb.ConfChangeV2{}
	if len(members.conf.Voters) != 1 || members.conf.Voters[0] != id {
		expel.Changes = append(expel.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeAddNode, NodeId: id})
	}
	for other := range members.addresses {
		if other != id {
			expel.Changes = append(expel.Changes, &raftpb.ConfChangeSingle{Type: raftpb.ConfChangeRemoveNode, NodeId: other})
		}
	}
	if len(expel.Changes) > 0 {
		add(expel)
	}
	if err == nil && len(members.conf.VotersOutgoing) > 0 {
		add(leave)
	}
	return changes, err
}
