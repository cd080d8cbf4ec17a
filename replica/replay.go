package replica

import "github.com/raft/raft/raftpb"

// replay counts how much of the log a restarted member has applied.
type replay struct {
	last  uint64 // the last log index when the member started
	bytes int64  // the bytes applied since the progress was last logged
}

// A restarted member logs its progress after every replayLogBytes applied bytes.
const replayLogBytes = 256 << 20

func (g *group) noteReplay(entries []*raftpb.Entry) {
	r := &g.replayed
	if g.applyingIndex >= r.last {
		return
	}
	for _, e := range entries {
		r.bytes += int64(len(e.Data))
	}
	if r.bytes >= replayLogBytes {
		r.bytes = 0
		g.logger.Info("applying the log", "done", g.applyingIndex, "of", r.last)
	}
}
