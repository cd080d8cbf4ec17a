package replica

import (
	"slices"

	"github.com/raft/raft/internal/replica/offline"
)

// Recovery describes the new cluster that Recover has made.
type Recovery struct {
	// ID is the id of the only member of the new cluster.
	ID uint64
	// Kept is the index of the last command that the member had stored. All later commands are lost, even if the
	// old cluster had acknowledged them.
	Kept uint64
	// Committed is the index of the last command that the member knew to be committed. The commands after it, up to
	// Kept, take effect too, even if they were never acknowledged.
	Committed uint64
}

// Recover makes a new cluster from one member's directory. Use it when a majority of the members is
// lost for good. The member must not be running. Choose the member with the newest log: see Inspect
// and [Status.CompareLog]. After Recover, open that member, and add new members. It may have a new
// address in its Config. The new cluster has a new id. A backup may be newer than the member, and log
// indexes and terms may repeat: see https://github.com/raft/raft/blob/main/docs/operate/restore-checklist.md.
//
// If a member has stopped with raft.ErrTwoHistories, the newest log may lack acknowledged commands: choose the
// history yourself.
//
// Stop the other old members before you call Recover. If a majority of them still works, there will be two
// clusters. So Recover fails if a process accepts a TCP connection at the address of another member in the log. It
// waits up to 5 s for that, and misses members that are unreachable or need Config.Dial. If the process is no member,
// such as a proxy, pass [Force].
//
// The old members can never come back, because the recovered member refuses their connections. Once they have
// met it, they refuse calls with [ErrSplit], and both sides report that in Status.Split.
//
// Recover also accepts a directory that Open rejects because it was found to be an outdated copy. It rejects a
// directory whose state is marked as corrupt, with an error that matches raft.ErrDataLoss.
//
// For the directory of a Host, the error matches [ErrConfig]: use RecoverGroups.
func Recover(dir string, options ...ChangeOption) (r *Recovery, err error) {
	recovery, err := offline.Recover(dir, slices.Contains(options, Force))
	return (*Recovery)(recovery), err
}

// RecoverGroups is like Recover, for some groups of a Host that is not running. Recover each group only on the host
// that has the newest log of that group. After an error, repeat the call. The other hosts can rejoin the group once
// they have deleted their old data for it with [Host.Remove] and [Force].
//
// The other hosts may go on running, so RecoverGroups does not look for running members. "raftctl recover" can ask them.
func RecoverGroups(dir string, groups ...uint64) (map[uint64]Recovery, error) {
	done, err := offline.RecoverGroups(dir, groups...)
	recovered := map[uint64]Recovery{}
	for id, r := range done {
		recovered[id] = Recovery(r)
	}
	return recovered, err
}

// RecoverBefore is like [Recover], but drops the command at index and all later ones. Use it if a command crashes
// the state machine on all members, and you cannot wait for a fix. Pass the Index of the [ApplyError], and the data
// directory of a member that stopped with that error.
//
// No acknowledged command is lost if no member got past the index. If one did, the commands that it acknowledged
// from that index on are lost. The dropped commands are saved in dir, in the file
// replica.dropped-GROUP-INDEX.jsonl. After an error, repeat the call.
//
// RecoverBefore fails if a snapshot or the database of a [Persistent] state machine already includes the command at
// index. If the process was killed, RecoverBefore cannot tell how far the database got, so the next [Open] makes
// that check instead. For the directory of a [Host], use [RecoverGroupBefore].
func RecoverBefore(dir string, index uint64, options ...ChangeOption) error {
	return offline.RecoverBefore(dir, index, slices.Contains(options, Force))
}

// RecoverGroupBefore is like [RecoverBefore], for one group of a [Host] that is not running.
func RecoverGroupBefore(dir string, group, index uint64) error {
	return offline.RecoverGroupBefore(dir, group, index)
}

// Inspect describes the groups in the directory of a member or a Host that is not running, by
// ascending number. The directory of a member has one group, with the number 0, or none if the member
// has never taken part in a cluster.
//
// Each Status holds only what is stored on disk: Leader and Applied are 0, and Members may reflect uncommitted
// membership changes. Warnings reports any known corruption of the state, and any earlier data loss that prevents
// the member from starting. GroupStatus.Stopped is empty unless the group's data is corrupt.
//
// The error matches raft.ErrDataLoss if the whole log is corrupt, and raftlog.ErrLocked if the directory is in use.
// An I/O error while reading fails the whole call, and never matches raft.ErrDataLoss.
func Inspect(dir string) (all []GroupStatus, err error) {
	groups, err := offline.Inspect(dir)
	return groupStatusOf(groups), err
}
