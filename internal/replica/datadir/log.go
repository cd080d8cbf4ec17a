package datadir

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// OrLoggedMembers returns snapshots from which the members follow, with the log.
func OrLoggedMembers(usable []*base.SnapshotInfo, log *raftlog.Group) ([]*base.SnapshotInfo, error) {
	if first, err := log.FirstIndex(); err != nil || first == 1 || len(usable) > 0 {
		return usable, err
	}
	if info := engine.LoggedMembers(log); info != nil {
		return []*base.SnapshotInfo{info}, nil
	}
	return nil, errors.New("no usable snapshot file was found, and this member's data was written by library " +
		"version 0.5 or older, which stored the membership only in the snapshot files. If those files were moved, " +
		"move them back. Otherwise, replace this member")
}

// ReadPiece limits the bytes of entries that eachEntry holds at a time.
const ReadPiece = 8 << 20

// LastMembership returns the members after the last entry of the log, even if it is not committed.
// It also returns the index of the newest snapshot, or 0.
func LastMembership(files *snapshot.Dir, log *raftlog.Group) (_ *membership.Membership, snapshot uint64, _ error) {
	usable, err := files.Usable(slog.New(slog.DiscardHandler), log)
	if errors.Is(err, base.ErrSnapshotCorrupt) && engine.IsStateOnDisk(log) {
		usable, err = OrLoggedMembers(nil, log)
	}
	if errors.Is(err, base.ErrSnapshotCorrupt) {
		return nil, 0, fmt.Errorf("%w. If the snapshot files were moved, move them back. Otherwise, start this "+
			"member together with a healthy member, whose state will replace the local one. With an on-disk state machine, "+
			"such as raftsql, starting this member alone is enough to recreate the files", err)
	} else if err != nil {
		return nil, 0, err
	}
	return MembershipAfter(usable, log)
}

// MembershipAfter is like lastMembership, for the given snapshots.
func MembershipAfter(usable []*base.SnapshotInfo, log *raftlog.Group) (_ *membership.Membership, snapshot uint64, _ error) {
	members := &membership.Membership{}
	if len(usable) > 0 {
		newest := usable[len(usable)-1]
		members, snapshot = newest.Members, newest.Index
	}
	last, err := log.LastIndex()
	if err != nil {
		return nil, 0, err
	}
	err = EachEntry(log, snapshot+1, last, func(e *raftpb.Entry) error {
		if e.Type == raftpb.EntryNormal {
			return nil
		}
		cc, err := raftpb.DecodeConfChange(e)
		if err != nil {
			return err
		}
		if next, err := members.Try(cc.AsV2(), e.Index); err == nil { // a change that is not legal has no effect
			members = next
		}
		return nil
	})
	return members, snapshot, err
}

// EachEntry calls f for the entries from first to last, until it fails.
func EachEntry(log *raftlog.Group, first, last uint64, f func(*raftpb.Entry) error) error {
	for first <= last {
		entries, err := log.Entries(first, last+1, ReadPiece)
		for i := 0; i < len(entries) && err == nil; i++ {
			err = f(entries[i])
		}
		if err != nil {
			return err
		}
		first += uint64(len(entries))
	}
	return nil
}

// LogFileSize is smaller than the usual number of bytes between two snapshots. So a compaction
// usually frees whole files, which the log can reuse instead of creating new ones.
const LogFileSize = 4 << 20
