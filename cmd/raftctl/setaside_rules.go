package main

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/offline"
	"github.com/raft/raft/replica/admin"
)

// dataDir is what set-aside knows about a data directory.
type dataDir struct {
	path string
	// empty: the directory is missing, or holds no data.
	empty bool
	// isLink: the path is a symbolic link to the directory.
	isLink bool
	// inUse: a process holds the directory, so its log was not read.
	inUse bool
	offline.Owner
	offline.LogSummary
}

// asideRequest is what the operator has said about the directory.
type asideRequest struct {
	// former: the directory is to be set aside only if it does not belong to the cluster.
	former bool
	// rejectHistory: if two histories exist, that of the directory is given up.
	rejectHistory bool
}

// asideAction is what set-aside does if it does not refuse.
type asideAction int

const (
	leaveEmpty  asideAction = iota + 1 // there is nothing to rename
	leaveMember                        // the directory is not a former one
	rename
)

// decideAside decides about a directory, given a status that was requested after the directory was locked.
func decideAside(d dataDir, st *admin.Status, r asideRequest) (asideAction, error) {
	if err := checkOneCluster(st); err != nil && st.Split != "" {
		return 0, fmt.Errorf("%w\n%s", err, locateOtherCluster(d, st))
	} else if err != nil {
		return 0, err
	}
	isOwner := func(m admin.Member) bool { return uint64(m.ID) == d.ID }
	// A removed member can never start again, although its directory names the cluster.
	isRemoved := d.Cluster == st.Cluster && d.ID != 0 && !slices.ContainsFunc(st.Members, isOwner)
	switch {
	case r.former && belongsTo(d, st) && !isRemoved:
		return leaveMember, nil
	case d.isLink && !d.empty:
		return 0, refusef("%s is a symbolic link, and without it the new member would use another disk: "+
			"pass the directory that it points to, and create that again afterwards", d.path)
	case d.inUse && r.former:
		return 0, refusef("%s is in use by a process that is not a member of cluster %s. It may belong to another working cluster: "+
			"see %s#two-clusters before you stop it", d.path, st.Cluster, disasters)
	case d.inUse:
		return 0, refusef(`%s is in use: check with "raftctl ok-to-replace", and stop its member`, d.path)
	case d.OfHost:
		return 0, refusef(`%s belongs to a multi-group Host, whose groups this command cannot check: use "raftctl members replace"`, d.path)
	}
	isOwn := !d.empty && (!r.former || isRemoved)
	if isOwn {
		if err := checkOwnDirectory(d, st, r); err != nil {
			return 0, err
		}
	}
	if err := checkMajorityWithout(st, isOwner); err != nil {
		return 0, err
	}
	if err := checkIntactOther(st, isOwner); err != nil && isOwn {
		return 0, err
	}
	if d.empty {
		return leaveEmpty, nil
	}
	return rename, nil
}

// locateOtherCluster helps to find servers. After a recovery, a cluster knows its former members only by their ids.
func locateOtherCluster(d dataDir, st *admin.Status) string {
	if d.inUse && d.ID != 0 && !belongsTo(d, st) {
		return fmt.Sprintf("Member %d of the other cluster runs on this server, in %s.", d.ID, d.path)
	}
	return `To find the servers of those ids, run "raftctl inspect" on the copy of a directory from before the recovery.`
}

// belongsTo reports whether a directory is known to belong to the cluster.
func belongsTo(d dataDir, st *admin.Status) bool {
	if d.Cluster != "" {
		return d.Cluster == st.Cluster
	}
	// Both sides of a recovery list the recovered member. While it runs, it responds only to its own side.
	return slices.ContainsFunc(st.Members, func(m admin.Member) bool { return uint64(m.ID) == d.ID && (responds(m) || !d.inUse) })
}

// twoHistories is a refusal that --wait must not retry. Its evidence may vanish as the leader's log grows, but its cause stays.
type twoHistories struct{ error }

func (e twoHistories) Unwrap() error { return e.error }

// checkOwnDirectory returns nil if the right cluster was asked, and the directory is not known to hold another history.
func checkOwnDirectory(d dataDir, st *admin.Status, r asideRequest) error {
	const orFormer = "Correct the URLs. If you have given up the directory's cluster, as after a recovery, use --former"
	const choose = "Each may hold acknowledged commands, and only you can choose: see " + disasters + "#a-member-has-lost-data. " +
		"To give up the history in this directory, use --reject-history"
	isAbsent := func(m admin.Member) bool { return !responds(m) }
	leader := leaderOf(st)
	switch isAnonymous := d.ID == 0 && d.Cluster == ""; {
	case d.Cluster != "" && d.Cluster != st.Cluster:
		return refusef("%s belongs to cluster %s, but the URLs lead to cluster %s. %s", d.path, d.Cluster, st.Cluster, orFormer)
	case !isAnonymous && !belongsTo(d, st):
		return refusef("%s belongs to member %d, but cluster %s has no such member. %s", d.path, d.ID, st.Cluster, orFormer)
	case isAnonymous && !slices.ContainsFunc(st.Members, isAbsent):
		return refusef("%s names no member, and all members of cluster %s are running without it. %s", d.path, st.Cluster, orFormer)
	case r.rejectHistory:
		return nil
	case d.TwoHistories:
		return twoHistories{criticalf("the member in %s has found that two histories exist. %s", d.path, choose)}
	case d.Committed > leader.Log.LastIndex:
		return twoHistories{criticalf("two histories exist: %s has committed index %d, but the leader's log ends at index %d. "+
			"Do not repeat this command: once that log has grown, it cannot tell any more. %s",
			d.path, d.Committed, leader.Log.LastIndex, choose)}
	}
	return nil
}
