package replica

import (
	"cmp"
	"slices"
	"sync"

	"github.com/raft/raft/internal/prefetch"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// engine decides what the groups of one worker do. It uses no clock, socket or goroutine, and
// writes nothing to disk. The method step takes what has happened, and returns what the worker must
// do. Equal inputs in equal order give equal outputs.
type engine struct {
	self   uint64 // the id of this host, and of its member in each group
	dirID  string // the id of this host's directory: see identity.go
	groups map[uint64]*group
	order  []*group // all groups, sorted by number
	awake  []awake  // the groups that get ticks, unsorted (awake.go)
	// used are the groups that were awake since their spare memory was last released.
	used       []*group
	rests      bool // Config.Quiesce: idle groups stop their ticks (rest.go)
	neighbours []*neighbour
	// regrouped is set when groups or their members change. forgetNeighbours then checks again which
	// hosts share a group with this one.
	regrouped bool
	neighbour map[uint64]*neighbour // the neighbours by id
	// many is set on a Host, whose engines balance leadership with other hosts (balance.go).
	many bool
	// dialable reports whether other hosts can connect to an address.
	dialable func(address string) bool
	// The host has workerCount workers. workerIndex says which of them runs this engine.
	workerIndex, workerCount uint64
	load                     *ownLoad
	now                      uint64 // in ticks
	// priorities holds the Config.Priority of each host.
	priorities map[uint64]int
	remotes    remotes
	dirty      []*group
	// memberships lets groups with the same members share one copy of the list.
	memberships memberships
	batches     sync.Pool // written batches, whose memory later writes use again
	snapshots   snapshotTurns
	full        error // why the log cannot grow, or nil
	allowance   int   // while the log is full: the bytes of entries that are still accepted
	anyFull     bool  // another host has a full disk
	// nextLogAt is the earliest tick for the next log line about members that cannot take part.
	nextLogAt uint64
	out       output
}

// input is what has happened since the last step.
type input struct {
	// ticked is set if one or more ticks have passed since the last step. Several ticks count as one.
	// Otherwise, after this process was suspended, its followers would get all missed ticks at once,
	// and could time out before they read the messages that arrived meanwhile.
	ticked  bool
	frames  []frame
	calls   []groupCall
	written []*batch
	applied []applied
	// events are other, rare inputs. Each calls a method of the engine.
	events []func(*engine)
}

type groupCall struct {
	g *group
	c *call
}

// applied reports that the state machine of a group has applied the log up to an index. The engine
// handles an urgent report at once, and any other report when the group next has work.
type applied struct {
	g      *group
	index  uint64
	urgent bool
}

// output is what the worker must do. It is valid until the next step.
type output struct {
	// frames holds the encoded frames for each route, in the order to send them.
	frames framesByRoute
	// batches must be made durable, in this order.
	batches []*batch
	// tasks are for the state machines of the groups. Each machine gets its tasks in this order.
	tasks []task
	// effects are other, rare things to do.
	effects []effect
}

type framesByRoute []routeFrames

type routeFrames struct {
	route route
	buf   []byte
}

// batch holds records of several groups that are written together.
type batch struct {
	raftlog.Batch
	acks []ack
	// answers are sent when the batch is durable. They tell leaders what this host has stored.
	answers framesByRoute
	// done is called when the write of the batch has ended. The function stays set when the batch is
	// reused, which saves an allocation.
	done func(error)
	// refused: the log had no room for the batch.
	refused bool
	// urgent: the batch must be written at once.
	urgent bool
}

// ack says what a batch holds for one group: when the batch is durable, so are the group's writes up
// to this mark (raft.Ready.Mark).
type ack struct {
	g    *group
	mark uint64
}

// task is work for the state machine of a group, in this order: apply the entries, answer the
// reads, take a snapshot. If the field restore is set, the task only restores that snapshot.
type task struct {
	g       *group
	entries []*raftpb.Entry
	// calls[i] is the call that waits for entries[i], or nil. calls is empty or as long as entries.
	calls   []*call
	reads   []*call
	save    *snapshotInfo
	restore *snapshotInfo
}

// An effect is something rare that the host must do for the engine. The types are below.
type effect interface{ isEffect() }

type (
	// viewChanged: the group has a new leader or new members.
	viewChanged struct {
		g    *group
		view view
	}
	// hostsNamed: the engine has learned addresses of hosts.
	hostsNamed struct{ addresses map[uint64]string }
	// saveDirs: store the directory ids of these hosts, then call engine.dirsSaved.
	saveDirs struct{ dirs map[uint64]string }
	// fetchSnapshot: copy a snapshot file from a host, then call engine.fetched.
	fetchSnapshot struct {
		g    *group
		from uint64
		info *snapshotInfo
	}
	// dropSnapshots: delete the old snapshot files of the group, except those in keep.
	dropSnapshots struct {
		g    *group
		keep []*snapshotInfo
	}
	groupEnded struct {
		g   *group
		err error
	}
)

func (viewChanged) isEffect()   {}
func (hostsNamed) isEffect()    {}
func (saveDirs) isEffect()      {}
func (fetchSnapshot) isEffect() {}
func (dropSnapshots) isEffect() {}
func (groupEnded) isEffect()    {}

// view is the leader and the members of a group. Callers can wait until it changes.
type view struct {
	lead    uint64
	members *membership
}

// newEngine returns an engine for the host that `self` describes. dirs returns the durable directory
// id of another host, or "".
func newEngine(self remote, dirs func(host uint64) string) *engine {
	e := &engine{
		self: self.id, dirID: self.dirID, snapshots: snapshotTurns{most: mostSaving}, groups: map[uint64]*group{},
		neighbour: map[uint64]*neighbour{}, load: &ownLoad{}, priorities: map[uint64]int{}, dialable: func(string) bool { return true },
		remotes: remotes{dirs: dirs, features: map[uint64]features{}, dialed: map[uint64]*remote{}, callers: map[uint64]string{}},
	}
	e.greeted(&self)
	return e
}

// step takes what has happened since the last call, and returns what to do.
func (e *engine) step(in *input) *output {
	e.out.reset()
	for _, b := range in.written {
		e.written(b)
	}
	for _, a := range in.applied {
		a.g.applied = a.index
		if a.urgent {
			e.touch(a.g)
		}
	}
	for _, event := range in.events {
		event(e)
	}
	e.deliver(in.frames)
	for i, c := range in.calls {
		if next := prefetch.Ahead(in.calls, i); next != nil {
			prefetch.Object(next.g)
		}
		c.g.begin(c.c)
		e.touch(c.g)
	}
	if in.ticked {
		e.tick()
	}
	for i := 0; i < len(e.dirty); i++ {
		if next := prefetch.Ahead(e.dirty, i); next != nil {
			(*next).prefetchNode()
		}
		g := e.dirty[i]
		g.dirty = false
		g.settle()
	}
	e.dirty = emptied(e.dirty)
	return &e.out
}

func (o *output) reset() {
	o.frames.reset()
	o.batches, o.tasks, o.effects = emptied(o.batches), emptied(o.tasks), emptied(o.effects)
}

// to returns the buffer for the frames that are to be sent on a route.
func (f *framesByRoute) to(r route) *[]byte {
	i, found := slices.BinarySearchFunc(*f, r, func(f routeFrames, r route) int { return compareRoutes(f.route, r) })
	if !found {
		*f = slices.Insert(*f, i, routeFrames{route: r})
	}
	return &(*f)[i].buf
}

func (f framesByRoute) reset() {
	for i := range f {
		f[i].buf = reused(f[i].buf)
	}
}

// touch notes that a group may have something to do. The current step then calls g.settle.
func (e *engine) touch(g *group) {
	if !g.dirty {
		g.dirty = true
		e.dirty = append(e.dirty, g)
	}
}

// written tells the groups of a batch that their records are durable, and sends the messages that
// waited for that. It keeps the batch for reuse, unless the batch is large.
func (e *engine) written(b *batch) {
	for _, a := range b.acks {
		if a.g.durable(a.mark); a.g.waitsForDisk {
			e.touch(a.g)
		}
	}
	for _, f := range b.answers {
		buf := e.out.frames.to(f.route)
		*buf = append(*buf, f.buf...)
	}
	if b.Size() > maxKept {
		return
	}
	b.Reset()
	b.urgent = false
	b.answers.reset()
	b.acks = emptied(b.acks)
	e.batches.Put(b)
}

// When a batch has reached largeBatch bytes, further records go into a new batch. The log accepts
// at most 1 GiB per batch, and many groups together could write more than that in one step.
const largeBatch = 64 << 20

// batch returns the batch for the next records of this step.
func (e *engine) batch() *batch {
	if n := len(e.out.batches); n > 0 && e.out.batches[n-1].Size() < largeBatch {
		return e.out.batches[n-1]
	}
	b, _ := e.batches.Get().(*batch)
	if b == nil {
		b = &batch{}
	}
	e.out.batches = append(e.out.batches, b)
	return b
}

func (e *engine) deliver(frames []frame) {
	for i := range frames {
		frames[i].to = e.groups[frames[i].group]
		prefetch.Object(frames[i].to)
	}
	for i := range frames {
		if next := prefetch.Ahead(frames, i); next != nil && next.to != nil {
			next.to.prefetchNode()
		}
		e.received(&frames[i])
	}
}

func (e *engine) received(f *frame) {
	e.alive(f)
	if f.kind == frameAlive {
		return
	}
	if g := f.to; g != nil {
		g.received(f)
		e.touch(g)
	}
}

func (e *engine) tick() {
	e.now++
	e.tickNeighbours()
	if e.now%releaseTicks == 0 {
		e.forgetNeighbours()
		e.releaseMemory()
	}
	e.skipStuck()
	for i := 0; i < len(e.awake); {
		g := e.awake[i].g
		if e.now >= e.awake[i].due || e.now%pausedTicks == 0 {
			g.tick()
			e.touch(g)
		}
		if i < len(e.awake) && e.awake[i].g == g { // if g has left e.awake, another group has taken index i
			i++
		}
	}
}

func (e *engine) add(g *group) {
	g.engine, g.raftTick = e, e.now
	e.groups[g.id], e.regrouped = g, true
	i, _ := slices.BinarySearchFunc(e.order, g.id, func(g *group, id uint64) int { return cmp.Compare(g.id, id) })
	e.order = slices.Insert(e.order, i, g)
	e.schedule(g)
	g.viewChanged()
	e.touch(g)
}

// remove ends a group, and finishes its calls with err.
func (e *engine) remove(g *group, err error) {
	if e.groups[g.id] != g {
		return
	}
	e.regrouped = true
	delete(e.groups, g.id)
	e.order = slices.DeleteFunc(e.order, func(other *group) bool { return other == g })
	if !g.resting {
		e.unschedule(g)
	}
	g.announceEnd()
	g.end(err)
	e.out.effects = append(e.out.effects, groupEnded{g: g, err: err})
}

// damaged ends a group whose log has lost data.
func (e *engine) damaged(log *raftlog.Group) {
	if g := e.groups[log.ID()]; g != nil && g.log == log {
		e.remove(g, explainLoss("member", log.Err()))
	}
}

// removeAll ends all groups, because the host is closing or the log has failed.
func (e *engine) removeAll(err error) {
	e.load.closing.Store(true)
	all := e.order
	e.order = nil // otherwise engine.remove would search all groups for each one
	for _, g := range all {
		e.remove(g, err)
	}
}

// unreachable tells the groups that messages to a host may have been lost.
func (e *engine) unreachable(host uint64) {
	for _, g := range e.order {
		g.rn.ReportUnreachable(host)
	}
}
