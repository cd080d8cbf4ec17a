package belonging

import (
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftpb"
)

// script is the world of one case. It begins at tick 0 without a leader, and the key of member 1 is 7.
// Its host has dialed all others, but hears none.
type script struct {
	*testWorld
	place    string
	how      Entrance
	undialed IDs
	contacts map[uint64]Contact
	storing  []StoreDirs
	outcome  []string
}

func newScript(t *testing.T, place string) *script {
	s := &script{testWorld: newTestWorld(t), place: place, how: Entrance{Members: listOf(1)}, contacts: map[uint64]Contact{}}
	s.Init(s, 7)
	return s
}

func (s *script) Contact(id uint64) Contact   { return s.contacts[id] }
func (s *script) HasConnected(id uint64) bool { return !s.undialed.Has(id) }

func (s *script) Dialed(id uint64) *wire.Remote {
	if s.undialed.Has(id) {
		return nil
	}
	return testRemote(id)
}

func (s *script) handle(e Event) {
	for _, a := range s.Handle(e) {
		s.outcome = append(s.outcome, s.describe(a))
		if store, is := a.(StoreDirs); is {
			s.storing = append(s.storing, store)
		}
	}
}

type steps map[string]func(s *script, args []string)

var startSteps = steps{
	// start Members=1,2 Join: it starts without a log, with these fields of Entrance.
	"start": func(s *script, args []string) {
		s.fill(args, &s.how)
		s.handle(Started{How: s.how})
	},
	// replay 2,3 Stay=10: it starts in the cluster of these founders, and has applied no entry. Fields of Record may follow, too.
	"replay": (*script).startWithRecord,
	// restart 1,2,3: like replay, but the founders are the voters, and their directory ids are stored.
	"restart": func(s *script, args []string) {
		s.setVoters(args)
		s.startWithRecord(args)
	},
	// erased 2,3: the host has removed its member of this cluster. Without founders, that member had not taken part.
	"erased": func(s *script, args []string) {
		var r *Record
		if len(args) > 0 {
			r = &Record{Lineage: s.lineage(args[0])}
		}
		s.how.Trace = s.how.Trace.After(nil, r)
	},
}

func (s *script) startWithRecord(args []string) {
	s.setRecord(args)
	s.handle(Started{How: s.how})
}

func (s *script) setRecord(args []string) {
	s.record = &Record{Lineage: s.lineage(args[0])}
	s.fill(args[1:], s.record, &s.how)
}

func (s *script) setVoters(args []string) {
	voters := s.hosts(args[0])
	s.members = &membership.Membership{Conf: &raftpb.ConfState{Voters: ids(voters)}, Addresses: voters}
	maps.Copy(s.dirs, dirsOf(ids(voters)...))
}

// These steps change the world without an event.
var worldSteps = steps{
	"voters":   (*script).setVoters,
	"wait":     func(s *script, args []string) { s.now += s.number(args[0]) },
	"hears":    func(s *script, args []string) { s.heard = s.numbers(args[0]) },
	"undialed": func(s *script, args []string) { s.undialed = s.numbers(args[0]) },
	// old 2: that host runs the last release.
	"old":     func(s *script, args []string) { s.old = s.numbers(args[0]) },
	"release": func(s *script, _ []string) { s.ReleaseMemory() },
	// known 4, unknown 4: the directory id of that host is stored, or is not.
	"known":    func(s *script, args []string) { maps.Copy(s.dirs, dirsOf(s.number(args[0]))) },
	"expelled": func(s *script, args []string) { s.dirs[s.number(args[0])] = wire.ExpelledDirID },
	"unknown":  func(s *script, args []string) { delete(s.dirs, s.number(args[0])) },
	// recorded 1,2,3 SplitBy=2: this Record is durable.
	"recorded": (*script).setRecord,
	// unrecorded: the Record is not durable yet.
	"unrecorded": func(s *script, _ []string) { s.record = nil },
	"leader": func(s *script, args []string) {
		s.leader = Leader{ID: s.number(args[0]), Since: s.now, IsSelf: args[0] == "1"}
	},
	// progress Changing: replaces the Progress.
	"progress": func(s *script, args []string) {
		s.progress = Progress{}
		s.fill(args, &s.progress)
	},
	// contact 2 Trouble=down: replaces a Contact.
	"contact": func(s *script, args []string) {
		var c Contact
		s.fill(args[1:], &c)
		s.contacts[s.number(args[0])] = c
	},
}

// These steps apply a change of the members. Its index is 10, which is thus the stay of a member that returns.
var logSteps = steps{
	// add 4@a:3 For=3 NonVoter: adds a candidate, or changes the role of a member.
	"add": func(s *script, args []string) { s.change(s.parseAddition(args)) },
	// register 4, register 4 other: the log registers the directory of that member.
	"register": func(s *script, args []string) {
		id := s.number(args[0])
		dir := append(args, testDirOf(id))[1]
		s.change(membership.Change(raftpb.ConfChangeUpdateNode, id, membership.ChangeDetails{Dirs: map[uint64]string{id: dir}}))
	},
	// promote 4: ends the addition. If it replaces a voter, the configuration stays joint.
	"promote": func(s *script, args []string) { s.change(s.members.Completion(s.number(args[0]))) },
	"remove": func(s *script, args []string) {
		s.change(membership.Change(raftpb.ConfChangeRemoveNode, s.number(args[0]), membership.ChangeDetails{}))
	},
	// plan 1@b:1: like move, but an operator has called Move.
	"plan": func(s *script, args []string) {
		id, _ := s.host(args[0])
		s.change(membership.Change(raftpb.ConfChangeUpdateNode, id, membership.ChangeDetails{Addresses: s.hosts(args[0]), Moved: id}))
	},
	"move": func(s *script, args []string) {
		id, _ := s.host(args[0])
		s.change(membership.Change(raftpb.ConfChangeUpdateNode, id, membership.ChangeDetails{Addresses: s.hosts(args[0])}))
	},
}

func (s *script) change(c *raftpb.ConfChangeV2) {
	next, err := s.members.Try(c, 10)
	require.NoError(s.t, err, s.place)
	s.members = next
	details, err := membership.ReadDetails(c.Context)
	require.NoError(s.t, err, s.place)
	s.handle(Applied{Changed: true, Moved: details.Moved})
}

var errOtherDirectory = errors.New("a host expects another directory")

var eventSteps = steps{
	"tick": func(s *script, args []string) {
		for range s.number(append(args, "1")[0]) {
			s.now++
			s.handle(Ticked{})
		}
	},
	// from 2 Fence Cluster=9: a frame arrives, with these fields of Frame and Remote. By default it is of this cluster.
	"from": func(s *script, args []string) { s.handle(Received{Frame: s.parseFrame(args)}) },
	// runs 2 2,3 Leads: member 2 answers for the cluster of these founders, which by default are its members and voters.
	"runs": func(s *script, args []string) {
		l := s.lineage(args[1])
		all := ids(l.Founders)
		s.answer(args, welcome{Begun: true, Lineage: l, Members: l.Founders, Voters: all, Dirs: dirsOf(all...)})
	},
	// new 2 1,2: member 2 answers that it has no log, and has these Members in its Config.
	"new": func(s *script, args []string) {
		s.answer(args, welcome{Lineage: membership.Lineage{Founders: s.hosts(args[1])}})
	},
	// finds 5@a:2: that host, or none for 0, answers at the address. Fields of Identity may follow.
	"finds": func(s *script, args []string) {
		id, address := s.host(args[0])
		there := Identity{ID: id, Address: address}
		s.fill(args[1:], &there)
		s.handle(Identified{Address: address, There: there})
	},
	// stored: all actions StoreDirs end.
	"stored": func(s *script, _ []string) {
		var e DirsStored
		for _, store := range s.storing {
			maps.Copy(s.dirs, store.Dirs)
			e.Hosts = append(e.Hosts, store.For)
		}
		s.storing = nil
		s.handle(e)
	},
	// unstored: they fail.
	"unstored": func(s *script, _ []string) {
		s.storing = nil
		s.handle(DirsNotStored{})
	},
	"applied": func(s *script, args []string) {
		var e Applied
		s.fill(args, &e)
		s.handle(e)
	},
	"requested": func(s *script, _ []string) { s.handle(Requested{}) },
	"claimed": func(s *script, _ []string) {
		s.claim = s.claim.Repeated(errOtherDirectory, s.now)
		s.handle(Claimed{})
	},
	"rejected": func(s *script, args []string) {
		id, address := s.host(args[0])
		s.handle(Rejected{By: id, Address: address, Why: errOtherDirectory})
	},
	"met": func(s *script, args []string) {
		e := Met{Host: s.number(args[0])}
		s.fill(args[1:], &e)
		s.handle(e)
	},
	"declined": func(s *script, args []string) {
		s.handle(Declined{For: s.number(args[0]), Why: errors.New("it is unsafe")})
	},
	"connected": func(s *script, args []string) { s.handle(Connected{Host: s.number(args[0])}) },
	"missed":    func(s *script, args []string) { s.handle(Missed{Host: s.number(args[0])}) },
	"caughtup":  func(s *script, args []string) { s.handle(CaughtUp{Candidate: s.number(args[0])}) },
}

// answer delivers a welcome. By default its sender has the same Peers. DirID is that of the sender, and Welcome.DirID that of the receiver.
func (s *script) answer(args []string, w welcome) {
	w.DirID = testDirOf(1)
	w.Peers = s.how.Peers
	f := s.parseFrame(slices.Replace(args, 1, 2, "Welcome"), &w, &struct{ Welcome *welcome }{&w})
	f.Data = w.encode()
	f.Cluster = 0
	if w.Begun {
		f.Cluster = w.Cluster
	}
	s.handle(Received{Frame: f})
}
