package simhost

import (
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/sim/replicasim"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

type nothing struct{}

func (nothing) Apply([]byte) int                         { return 0 }
func (nothing) Snapshot() (func(io.Writer) error, error) { return nil, nil }
func (nothing) Restore(io.Reader) error                  { return nil }

func termOf(m *Member) uint64 { return m.worker.Engine().Status(m.group).Term }

// A leader that refuses all commands must still send heartbeats, or its followers elect another
// leader. A busy group gets no ticks, because its entries do the job of heartbeats. But a refused
// command produces no entry, so it must not make the group count as busy.
func TestTicksWhileCommandsAreRefused(t *testing.T) {
	machines, err := replicasim.New(func(string) nothing { return nothing{} })
	require.NoError(t, err)
	var hosts []*Host
	var members []*Member
	for id := range uint64(3) {
		h, err := Open(machines, Options{
			ID: id + 1, DirID: fmt.Sprint("dir-", id), FS: memfs.New(), Rests: true, Neighbour: &Neighbour{First: 1},
			Dial: func(address string) *Host { return hosts[address[len("a:")]-'1'] },
		})
		require.NoError(t, err)
		m, err := h.Start(MemberOptions{
			Group: 1, Members: map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}, SnapshotBytes: 1 << 40, Random: rand.New(rand.NewPCG(id, 2)),
		})
		require.NoError(t, err)
		hosts, members = append(hosts, h), append(members, m)
	}
	tick := func() {
		for range 12 {
			for i, h := range hosts {
				for _, f := range h.Step() {
					require.NoError(t, hosts[f.To-1].Receive(f.Connection, append([]byte(nil), f.Bytes...)))
				}
				if h.BeginWrite() {
					require.NoError(t, h.EndWrite(time.Millisecond))
				}
				if members[i].Jobs(Apply) > 0 {
					require.NoError(t, members[i].Run(Apply))
				}
			}
		}
		for _, h := range hosts {
			h.Tick()
		}
	}
	for range 62 { // between two rounds, so that the leader hears of all full disks before it considers a handover
		tick()
	}
	for _, h := range hosts {
		h.workers[0].Event(func(e *engine.Engine) { e.SetFull(raftlog.ErrFull) })
	}
	term, refused := termOf(members[0]), 0
	for range 400 {
		for _, m := range members {
			if m.group.Summary().Leads {
				_, err := m.Do(make([]byte, 3), CallOptions{})
				require.NoError(t, err)
				refused++
			}
		}
		tick()
	}
	assert.GreaterOrEqual(t, refused, 400)
	assert.Equal(t, term, termOf(members[0]))
}
