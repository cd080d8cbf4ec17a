package record_test

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/testing/memcluster"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/record"
)

type counter int

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}

// BenchmarkProposal measures the total work of three recorded members to commit a proposal of 64
// bytes. It also measures how much the proposal adds to the recordings of leader and follower.
func BenchmarkProposal(b *testing.B) {
	for _, at := range []int{1, 256} {
		for _, digests := range []bool{true, false} {
			b.Run(fmt.Sprintf("at-a-time=%d/digests=%v", at, digests), func(b *testing.B) {
				var opts []record.Option
				if !digests {
					opts = append(opts, record.WithoutDigests())
				}
				files := make([]counter, 3)
				c := memcluster.New(b, len(files), func(cfg *raft.Config) (*record.Node, error) {
					return record.New(cfg, &files[cfg.ID-1], opts...)
				})
				leader, follower := files[0], files[1]
				data := make([]byte, 64)
				b.ReportAllocs()
				b.ResetTimer()
				for i := 0; i < b.N; i += at {
					for range at {
						if err := c.Nodes[0].Propose(data); err != nil {
							b.Fatal(err)
						}
					}
					c.Settle()
					if i/at%1024 == 1023 {
						c.Compact()
					}
				}
				n := float64((b.N + at - 1) / at * at)
				b.ReportMetric(float64(files[0]-leader)/n, "leader-B/op")
				b.ReportMetric(float64(files[1]-follower)/n, "follower-B/op")
			})
		}
	}
}

func BenchmarkCall(b *testing.B) {
	call := func(name string, f func(n *record.Node)) {
		b.Run(name, func(b *testing.B) {
			disk := raft.NewMemoryStorage()
			conf := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
			require.NoError(b, disk.ApplySnapshot(&raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{ConfState: conf}}))
			n, err := record.New(&raft.Config{ID: 1, Storage: disk, ElectionTick: 1 << 30}, io.Discard)
			require.NoError(b, err)
			b.ReportAllocs()
			for b.Loop() {
				f(n)
			}
		})
	}
	call("Tick", func(n *record.Node) { n.Tick() })
	call("HasReady", func(n *record.Node) { n.HasReady() })
	heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 2, To: 1, Term: 1}
	call("Heartbeat", func(n *record.Node) {
		require.NoError(b, n.Step(heartbeat))
		_, err := n.Ready()
		require.NoError(b, err)
		n.Advance()
	})
}

// BenchmarkReplay measures how long a replay takes for each input.
func BenchmarkReplay(b *testing.B) {
	c := story(b)
	file := c.members[0].file.Bytes()
	inputs := 0
	b.ReportAllocs()
	for b.Loop() {
		res, err := record.Replay(bytes.NewReader(file), nil)
		require.NoError(b, err)
		inputs += res.Inputs
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(inputs), "ns/input")
}
