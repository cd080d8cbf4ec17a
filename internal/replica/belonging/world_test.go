package belonging

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// testWorld is the world of member 1, and its State.
type testWorld struct {
	State
	t        *testing.T
	now      uint64
	members  *membership.Membership
	record   *Record
	progress Progress
	leader   Leader
	heard    IDs
	dirs     map[uint64]string
	claim    Claim
	old      IDs
}

func newTestWorld(t *testing.T) *testWorld {
	w := &testWorld{t: t, members: &membership.Membership{}, dirs: dirsOf(1)}
	w.Init(w, 7)
	return w
}

func (w *testWorld) Self() *wire.Remote              { return testRemote(1) }
func (w *testWorld) Group() uint64                   { return 0 }
func (w *testWorld) Now() uint64                     { return w.now }
func (w *testWorld) Ticks(int) uint64                { return 0 }
func (w *testWorld) Members() *membership.Membership { return w.members }
func (w *testWorld) RunsLastRelease(id uint64) bool  { return w.old.Has(id) }
func (w *testWorld) Record() *Record                 { return w.record }
func (w *testWorld) Progress() Progress              { return w.progress }
func (w *testWorld) Leader() Leader                  { return w.leader }
func (w *testWorld) LastHeard(id uint64) (uint64, bool) {
	return w.now * oneIf(w.Hears(id)), w.Hears(id)
}
func (w *testWorld) Hears(id uint64) bool          { return w.heard.Has(id) }
func (w *testWorld) DirOf(id uint64) string        { return w.dirs[id] }
func (w *testWorld) Dialed(id uint64) *wire.Remote { return testRemote(id) }
func (w *testWorld) HasConnected(uint64) bool      { return true }
func (w *testWorld) Contact(uint64) Contact        { return Contact{} }
func (w *testWorld) Dialable(address string) bool  { return !strings.HasPrefix(address, ":") }
func (w *testWorld) Claim() Claim                  { return w.claim }

// frame returns the event for a frame from the host with this id, at the address a:id.
func (w *testWorld) frame(from uint64, kind wire.Kind, cluster wire.ClusterID) Received {
	f := &wire.Frame{From: from, Kind: kind, Remote: testRemote(from), Known: w.dirs[from] != ""}
	f.Cluster = cluster
	return Received{Frame: f}
}

func (w *testWorld) welcomeOf(from uint64, answer welcome) Received {
	e := w.frame(from, wire.FrameWelcome, answer.Cluster)
	answer.DirID = testDirOf(1)
	e.Frame.Data = encode(answer)
	return e
}

// restart starts member 1 with the log of a cluster with these voters.
func (w *testWorld) restart(how Entrance, voters ...uint64) {
	w.members = &membership.Membership{Conf: &raftpb.ConfState{Voters: voters}, Addresses: listOf(voters...)}
	w.record, w.dirs = &Record{Lineage: lineageOf(voters...)}, dirsOf(voters...)
	w.Handle(Started{How: how})
	require.Equal(w.t, Member, w.Phase())
}

// apply makes a change take effect, and leaves a joint configuration at once.
func (w *testWorld) apply(change *raftpb.ConfChangeV2) []Action {
	next, err := w.members.Try(change, 0)
	if err == nil && len(next.Conf.VotersOutgoing) > 0 {
		next, err = next.Try(&raftpb.ConfChangeV2{}, 0)
	}
	require.NoError(w.t, err)
	w.members = next
	return append(w.Handle(Applied{Changed: true}), w.Handle(Applied{})...)
}

// kinds names the types of actions, each once, in the order of the alphabet.
func kinds(actions []Action) string {
	names := map[string]bool{}
	for _, a := range actions {
		names[strings.TrimPrefix(fmt.Sprintf("%T", a), "belonging.")] = true
	}
	return strings.Join(slices.Sorted(maps.Keys(names)), " ")
}
