package record_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/record"
)

var update = flag.Bool("update", false, "write the recordings in testdata anew")

// story runs three members, with each kind of input at least once.
func story(t tb) *cluster {
	c := newCluster(t, 3, func(cfg *raft.Config) { cfg.Rand = fixed(cfg.ID) })
	one, two, three := c.members[0], c.members[1], c.members[2]
	c.settle()
	for range 11 {
		one.Tick()
		one.did(record.KindTick, nil)
	}
	c.settle()
	one.did(record.KindPropose, one.Propose([]byte("x=1")))
	c.take(one)
	c.takeAcks(one)
	one.Skip(2)
	one.did(record.KindSkip, nil)
	two.did(record.KindPropose, two.Propose([]byte("y=2")))
	id, err := two.ReadIndex()
	two.did(record.KindReadIndex, err).ReadID = id
	c.settle()
	one.did(record.KindProposeConfChange, one.ProposeConfChange(&raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeUpdateNode, NodeId: 3}},
	}))
	c.settle()
	term := one.BasicStatus().Term
	two.did(record.KindProposeIn, two.ProposeIn(term, []byte("y=3")))
	one.did(record.KindProposeIn, one.ProposeIn(term+1, []byte("x=9")))
	update := &raftpb.ConfChange{Type: raftpb.ConfChangeUpdateNode, NodeId: 2}
	one.did(record.KindProposeConfChangeIn, one.ProposeConfChangeIn(term, update))
	c.settle()
	three.did(record.KindForgetLeader, three.ForgetLeader())
	three.did(record.KindPropose, three.Propose([]byte("z=3")))

	// While member 3 is down, the leader compacts the entries that member 3 needs next.
	c.crash(three, true)
	three.down = true
	one.did(record.KindPropose, one.Propose([]byte("x=4")))
	c.network = nil
	for range 4 {
		c.drain(one)
		c.deliverTo(two)
		c.drain(two)
		c.deliverTo(one)
	}
	c.compact(one)
	one.ReportUnreachable(3)
	one.did(record.KindReportUnreachable, nil)
	three.down = false
	one.TickN(3)
	one.did(record.KindTickN, nil)
	c.settle()
	one.ReportSnapshot(3, raft.SnapshotFinish)
	one.did(record.KindReportSnapshot, nil)
	c.settle()

	one.did(record.KindTransferLeader, one.TransferLeader(2))
	c.settle()
	one.did(record.KindCampaign, one.Campaign())
	c.take(one)
	c.write(one, true)
	c.apply(one, true)
	c.settle()
	for _, m := range c.members {
		require.NoError(t, m.Flush())
	}
	return c
}

func TestEachKindOfInputIsRecorded(t *testing.T) {
	c := story(t)
	c.requireSame()
	seen := map[record.Kind]bool{}
	for _, m := range c.members {
		if *update {
			version := m.file.Bytes()[8] // part of the file name, so that earlier versions are not overwritten
			name := filepath.Join("testdata", fmt.Sprintf("v%d-member-%d.raftrec", version, m.id))
			require.NoError(t, os.WriteFile(name, m.file.Bytes(), 0o644))
		}
		steps, _ := replay(t, m.file.Bytes())
		for _, s := range steps {
			seen[s.Kind] = true
		}
	}
	for k := record.KindStart; k <= record.KindTakeAcks; k++ {
		assert.True(t, seen[k], "%v", k)
	}
}
