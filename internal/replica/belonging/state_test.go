package belonging

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

var phaseNames = []string{"New", "Asking", "Bootstrapping", "Joining", "Member", "Leaving", "Ended"}

// worldIn leads member 1, with the Peers a:1 and a:2, into a phase.
func worldIn(t *testing.T, phase Phase) *testWorld {
	w, how := newTestWorld(t), Entrance{Members: listOf(1), Peers: []string{"a:1", "a:2"}}
	switch phase {
	case New:
	case Asking, Bootstrapping, Joining:
		w.Handle(Started{How: how})
		w.Handle(Identified{Address: "a:2", There: Identity{ID: 2, Address: "a:2"}})
	case Member, Leaving, Ended:
		w.restart(how, 1, 2)
		w.apply(membership.Change(raftpb.ConfChangeAddLearnerNode, 3, membership.Candidate(3, "a:3", 0)))
		w.leader = Leader{ID: 1, IsSelf: true}
	}
	switch phase {
	case Bootstrapping:
		w.Handle(w.welcomeOf(2, welcome{Lineage: membership.Lineage{Founders: listOf(1, 2)}, Peers: how.Peers}))
	case Joining:
		w.Handle(w.welcomeOf(2, welcome{Begun: true, Lineage: lineageOf(2), Members: listOf(1, 2), Voters: []uint64{2}}))
	case Leaving, Ended:
		w.leader = Leader{ID: 2}
		w.Handle(w.frame(2, wire.FrameRemoved, w.Cluster()))
	}
	if phase == Ended {
		w.now += lingerTicks + 1
		w.Handle(Ticked{})
	}
	require.Equal(t, phase, w.Phase())
	return w
}

// A cell names the actions, and after ">" the next phase if it is another one.
func TestEachEventInEachPhase(t *testing.T) {
	why := errors.New("a reason")
	is := func(e Event) func(*testWorld) Event { return func(*testWorld) Event { return e } }
	after := func(ticks uint64) func(*testWorld) Event {
		return func(w *testWorld) Event { w.now += ticks; return Ticked{} }
	}
	frame := func(from uint64, kind wire.Kind) func(*testWorld) Event {
		return func(w *testWorld) Event { return w.frame(from, kind, w.Cluster()) }
	}
	type phases struct{ new, asking, bootstrapping, joining, member, leaving string } // nothing happens in the phase Ended
	covered := map[string]bool{}
	for _, tt := range []struct {
		name  string
		event func(*testWorld) Event
		want  phases
	}{
		{"start with others", is(Started{How: Entrance{Members: listOf(1, 2)}}), phases{new: "Reach Send >Asking"}},
		{"start alone", is(Started{How: Entrance{Members: listOf(1)}}), phases{new: "Begin Store >Member"}},
		{"start alone, without a request", is(Started{How: Entrance{Members: listOf(1), NeedsRequest: true}}), phases{new: "Reach >Asking"}},
		{"a needless request", is(Requested{}), phases{}},
		{"a tick", after(1), phases{}},
		{"an election timeout", after(ElectionTicks), phases{
			asking: "Identify Reach Send", bootstrapping: "Identify Reach Send", joining: "Identify Reach Send StoreDirs", member: "Send", leaving: "Send",
		}},
		{"a long silence", after(4 * ElectionTicks), phases{
			asking: "Identify Log Reach Send", bootstrapping: "Identify Log Reach Send >Asking", joining: "Identify Log Reach Send >Asking",
			member: "Send", leaving: "End >Ended",
		}},
		{"an introduction", frame(2, wire.FrameIntroduction), phases{asking: "Send", bootstrapping: "Send", joining: "Send", member: "Send", leaving: "Send"}},
		{"the welcome of a running founder", func(w *testWorld) Event {
			w.dirs[2] = testDirOf(2)
			return w.welcomeOf(2, welcome{Begun: true, Lineage: lineageOf(1, 2), Members: listOf(1, 2), Dirs: dirsOf(1, 2)})
		}, phases{asking: "Begin Store >Member", bootstrapping: "Begin Store >Member", joining: "Begin Store >Member"}},
		{"the news of its removal", frame(2, wire.FrameRemoved), phases{
			asking: "End >Ended", bootstrapping: "End >Ended", joining: "End >Ended", member: "Log Wake >Leaving", leaving: "Wake",
		}},
		{"an unlisted applicant", frame(9, wire.FrameAddMe), phases{asking: "Send", bootstrapping: "Send", joining: "Send", member: "Log"}},
		{"a listed applicant", func(w *testWorld) Event {
			w.members = &membership.Membership{Addresses: listOf(1)}
			request := w.frame(9, wire.FrameAddMe, w.Cluster())
			request.Frame.Remote.Address = "a:2"
			return request
		}, phases{asking: "Send", bootstrapping: "Send", joining: "Send", member: "Identify Wake"}},
		{"a stranger's message", frame(9, wire.FrameMessage), phases{asking: "Send", bootstrapping: "Send", joining: "Send", member: "Send", leaving: "Send"}},
		{"commands are applied", is(Applied{}), phases{}},
		{"its removal is applied", func(w *testWorld) Event {
			w.members = &membership.Membership{Addresses: listOf(2), Removed: listOf(1)}
			return Applied{Changed: true}
		}, phases{member: ">Leaving"}},
		{"the same host at an address", is(Identified{Address: "a:2", There: Identity{ID: 2, Address: "a:2"}}), phases{member: "Reach", leaving: "Reach"}},
		{"another host at an address", is(Identified{Address: "a:2", There: Identity{ID: 5, Address: "a:2"}}), phases{
			asking: "Reach Send", bootstrapping: "Reach Send >Asking", joining: "Reach Send >Asking", member: "Reach", leaving: "Reach",
		}},
		{"a name that leads elsewhere", is(Identified{Address: "a:2", There: Identity{ID: 5, Address: "b:5"}}), phases{}},
		{"directory ids are stored", is(DirsStored{Hosts: []uint64{2}}), phases{joining: "StoreDirs", member: "Send", leaving: "Send"}},
		{"that fails", is(DirsNotStored{}), phases{}},
		{"a peer connects", is(Connected{Host: 2}), phases{asking: "Send", bootstrapping: "Send", joining: "Send"}},
		{"a candidate connects", is(Connected{Host: 3}), phases{member: "Send", leaving: "Send"}},
		{"a peer rejects it", is(Rejected{By: 2, Address: "a:2", Why: why}), phases{asking: "End >Ended", bootstrapping: "End >Ended", joining: "End >Ended"}},
		{"a candidate rejects it", is(Rejected{By: 3, Address: "a:3", Why: why}), phases{member: "Log", leaving: "Log"}},
		{"a claim", func(w *testWorld) Event { w.claim = w.claim.Repeated(why, 0); w.now += graceTicks; return Claimed{} }, phases{}},
		{"it meets a recovered member", is(Met{Host: 2}), phases{member: "Log Send Store Wake", leaving: "Log Send Store Wake"}},
		{"a member is missed", is(Missed{Host: 3}), phases{member: "Send", leaving: "Send"}},
		{"a candidate has caught up", is(CaughtUp{Candidate: 3}), phases{member: "Propose"}},
		{"a step is declined", is(Declined{For: 3, Why: why}), phases{member: "Log", leaving: "Log"}},
	} {
		for phase, want := range []string{tt.want.new, tt.want.asking, tt.want.bootstrapping, tt.want.joining, tt.want.member, tt.want.leaving, ""} {
			t.Run(tt.name+"/"+phaseNames[phase], func(t *testing.T) {
				w := worldIn(t, Phase(phase))
				e := tt.event(w)
				covered[fmt.Sprintf("%T", e)] = true
				got := kinds(w.Handle(e))
				if w.Phase() != Phase(phase) {
					got = strings.TrimSpace(got + " >" + phaseNames[w.Phase()])
				}
				assert.Equal(t, want, got)
			})
		}
	}
	source, err := parser.ParseFile(token.NewFileSet(), "world.go", nil, 0)
	require.NoError(t, err)
	for _, d := range source.Decls {
		if f, is := d.(*ast.FuncDecl); is && f.Name.Name == "isEvent" {
			assert.Contains(t, covered, fmt.Sprint("belonging.", f.Recv.List[0].Type), "the table lacks an event")
		}
	}
}

func TestHalfAddedMemberEndsWhenItsClusterWasRecovered(t *testing.T) {
	w := newTestWorld(t)
	w.record, w.dirs = &Record{Lineage: lineageOf(2, 3)}, dirsOf(1, 2, 3)
	w.Handle(Started{How: Entrance{Members: listOf(1), Peers: []string{"a:1", "a:2", "a:3"}}})
	w.now = 2 * ElectionTicks
	require.Equal(t, "Identify", kinds(w.Handle(Ticked{})))
	require.Equal(t, "Reach Send", kinds(w.Handle(Identified{Address: "a:2", There: Identity{ID: 2, Address: "a:2"}})))
	require.Equal(t, []Action{End{Err: ErrExpelled}}, w.Handle(w.frame(2, wire.FrameRecovered, w.Cluster())))
}

func TestFounderAnswersARepeatedIntroductionOnlyIfItsAnswerMayBeLost(t *testing.T) {
	for _, tt := range []struct {
		name    string
		ticks   uint64
		between Event
		want    string
	}{
		{"a tick later", 1, Ticked{}, ""},
		{"in the next period", ElectionTicks, Ticked{}, "Send"},
		{"over a new connection", 0, Connected{Host: 2}, "Send"},
		{"after a connection with another host", 0, Connected{Host: 3}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newTestWorld(t)
			w.Handle(Started{How: Entrance{Members: listOf(1, 2, 3)}})
			require.Equal(t, "Send", kinds(w.Handle(w.frame(2, wire.FrameIntroduction, 0))))
			w.now += tt.ticks
			w.Handle(tt.between)
			assert.Equal(t, tt.want, kinds(w.Handle(w.frame(2, wire.FrameIntroduction, 0))))
		})
	}
}
