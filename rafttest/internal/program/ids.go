package program

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/rule"
)

// raftIDs holds the raft.Config.ID of each member that has called Server.Watch.
//
// A program may choose these ids itself. The network, the disks and the random numbers know a member by its
// Server.ID. The watcher, the calls of Add and Remove, and all messages to the user know it by its Raft id.
type raftIDs struct {
	mu sync.Mutex
	// byServer maps a Server.ID to a Raft id, and servers is the inverse.
	byServer, servers map[uint64]uint64
}

// learn records the Raft id of a server. It refuses a second id, and that of another server.
func (ids *raftIDs) learn(server, id uint64) error {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	switch earlier, other := ids.byServer[server], ids.servers[id]; {
	case id == raft.None:
		return fmt.Errorf("the member at %s passed a Config without an ID to Server.Watch: set Config.ID first", addressOf(server))
	case earlier != raft.None && earlier != id:
		return fmt.Errorf("member %d passed a Config with a different ID (%d) to Server.Watch than before: a member must keep its id across restarts, "+
			"so derive it from Server.ID, or store it and sync it before you call Server.Watch", earlier, id)
	case other != 0 && other != server:
		return fmt.Errorf("the members at %s and %s both passed a Config with ID %d to Server.Watch: use Server.ID, or another unique id",
			addressOf(other), addressOf(server), id)
	}
	if ids.byServer == nil {
		ids.byServer = map[uint64]uint64{}
		ids.servers = map[uint64]uint64{}
	}
	ids.byServer[server] = id
	ids.servers[id] = server
	return nil
}

// of returns the Raft id of a server. Until that is known, it returns the Server.ID, or raft.None if that is another member's id.
func (ids *raftIDs) of(server uint64) (id uint64, known bool) {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	id, known = ids.byServer[server]
	if !known && ids.servers[server] == 0 {
		id = server
	}
	return id, known
}

// legend says where the members are. It is empty if each has its Server.ID.
func (ids *raftIDs) legend() string {
	ids.mu.Lock()
	defer ids.mu.Unlock()
	var places []string
	differs := false
	for _, server := range slices.Sorted(maps.Keys(ids.byServer)) {
		id := ids.byServer[server]
		places = append(places, fmt.Sprintf("%d at %s", id, addressOf(server)))
		differs = differs || id != server
	}
	if !differs {
		return ""
	}
	return "The members: " + strings.Join(places, ", ")
}

// raftID returns the id under which the watcher knows the member.
func (s *server) raftID() uint64 {
	id, _ := s.run.ids.of(s.id)
	return id
}

// name returns the id under which the program and the user know the member.
func (s *server) name() uint64 { return s.run.nameOf(s.id) }

func (r *run) nameOf(server uint64) uint64 {
	id, _ := r.ids.of(server)
	return cmp.Or(id, server)
}

// learnID takes the id of a Config. A crashed process may have made up an id that never reached the disk.
func (p *process) learnID(id uint64) (ok bool) {
	if p.Crashed() {
		return false
	}
	err := p.server.run.ids.learn(p.server.id, id)
	switch f := p.meetsFlip(); {
	case err == nil:
	case f != nil:
		p.server.run.fail(f.blame(fmt.Sprintf("member %d restarts with the wrong id %d", p.server.name(), id)))
	default:
		p.server.run.fail(rule.Setup.Findingf("%v", err))
	}
	return err == nil
}

// awaitID lets a new member run until it has told its id. It gives up, because the member may wait for its addition.
func (r *run) awaitID(s *server) {
	if !r.habits.watched {
		return
	}
	units := 1.0
	if slices.ContainsFunc(r.servers, func(other *server) bool { return other != s && other.raftID() != other.id }) {
		units = 20 // its Server.ID is unlikely to be its id
	}
	r.await(units, func() bool {
		_, known := r.ids.of(s.id)
		return known
	})
}
