package raftlog

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// confState is a configuration, and the index of the entry after which it is in force.
type confState struct {
	index uint64
	conf  *raftpb.ConfState
}

func isEmptyConf(cs *raftpb.ConfState) bool { return proto.Size(cs) == 0 }

// confOf returns the configuration of a snapshot, which may be nil. If the snapshot has none, the
// index is 0, so that it hides no earlier configuration.
func confOf(snap *raftpb.Snapshot) confState {
	meta := snap.GetMetadata()
	if isEmptyConf(meta.GetConfState()) {
		return confState{conf: meta.GetConfState()}
	}
	return confState{index: meta.GetIndex(), conf: meta.GetConfState()}
}

// confList holds the configurations of Batch.SetConfState, sorted by index.
type confList []confState

// at returns the configuration after entry i: the last one up to i, of the list and the snapshot.
func (l confList) at(i uint64, snapshot confState) confState {
	var best confState
	if snapshot.index <= i {
		best = snapshot
	}
	for _, c := range l {
		if c.index <= i && c.index >= best.index {
			best = c
		}
	}
	return best
}

// truncate removes the configurations from index i on.
func (l *confList) truncate(i uint64) {
	*l = slices.DeleteFunc(*l, func(c confState) bool { return c.index >= i })
}

// compact keeps only the last of the configurations up to index i.
func (l *confList) compact(i uint64) {
	n := 0
	for n+1 < len(*l) && (*l)[n+1].index <= i {
		n++
	}
	*l = slices.Delete(*l, 0, n)
}

// addedConfs holds a group's configurations as they will be when all its batches are written.
// A snapshot that is created without a configuration inherits one of them.
type addedConfs struct {
	list confList
	// snapshot is the configuration of the last snapshot. An inherited one keeps its earlier index.
	snapshot confState
	// inheritor is the last snapshot if it was created without a configuration, and otherwise nil.
	inheritor *raftpb.Snapshot
}

// outdatesSnapshot reports whether a configuration at this index replaces the one that the last
// snapshot has inherited.
func (a *addedConfs) outdatesSnapshot(index uint64) bool {
	return a.inheritor != nil && a.snapshot.index <= index && index <= a.inheritor.Metadata.Index
}

// warnOfMissingConf reports a snapshot without a configuration. The log cannot refuse it, because a
// program that keeps its configuration elsewhere makes the same calls.
func (l *Log) warnOfMissingConf(r *record) {
	l.opts.Logger.Warn("A snapshot has no configuration (ConfState): to restart the member from this snapshot, the "+
		"application must supply the configuration",
		"group", r.group, "index", r.snapshot.Metadata.Index,
		"remedy", "pass CreateSnapshot the ConfState that ApplyConfChange returned last")
}
