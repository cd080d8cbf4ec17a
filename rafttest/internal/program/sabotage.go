package program

import (
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/rafttest/internal/watch"
)

// Most operations of a disk append to the log, so a random one would hardly ever belong to a snapshot or a vote.
// Therefore operations are sorted into sites, and the episodes let one operation of each site fail.

// occasion is the work during which a member uses its disk.
type occasion string

const (
	atStart    occasion = "during its start"
	inVote     occasion = "while it saves a term or a vote"
	inSnapshot occasion = "while it installs a snapshot"
	inReady    occasion = "while it saves a Ready"
	// otherwise is work such as a compaction. Without Watch, it is all work after the start.
	otherwise occasion = ""
)

// use is a kind of operation on a kind of file.
type use struct {
	kind memfs.OpKind
	// file is a name in which "*" stands for each number.
	file string
}

func (u use) String() string {
	switch u.kind {
	case memfs.Create:
		return "the creation of " + u.file
	case memfs.Write:
		return "a write to " + u.file
	case memfs.Sync:
		return "a sync of " + u.file
	case memfs.Rename:
		return "the rename to " + u.file
	case memfs.Remove:
		return "the removal of " + u.file
	}
	return "a directory sync for " + u.file
}

// site stands for a place in the program's code.
type site struct {
	use
	occasion occasion
}

// varying matches the parts in which the names of files of one kind differ: random words, and numbers.
var varying = regexp.MustCompile(`[[:alnum:]]{16,}|[[:xdigit:]]*[[:digit:]][[:xdigit:]]*`)

// order asks for failures on the disk of a server.
type order struct {
	server *server
	// wants returns the error of an operation, or nil. It is called for one operation at a time.
	wants func(site, diskOp) error
	// lasts keeps the order in force after the first failure.
	lasts bool
	// fatal kills the process instead of returning the error.
	fatal bool
}

// sabotage knows how the program uses its disks, and which operations have failed.
type sabotage struct {
	mu    sync.Mutex
	order *order
	// kinds has the value of use.file for each name.
	kinds map[string]string
	seen  map[site]bool
	// failed has the uses that have failed on any occasion.
	failed map[use]bool
	// failures has the first one of each process, oldest first.
	failures []*diskFailure
}

// place replaces the order. nil cancels it.
func (sb *sabotage) place(o *order) {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	sb.order = o
}

// latest returns the latest failure, or nil.
func (sb *sabotage) latest() *diskFailure {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	if len(sb.failures) == 0 {
		return nil
	}
	return sb.failures[len(sb.failures)-1]
}

// hasSeenAny is false if the program keeps no file on Server.FS.
func (sb *sabotage) hasSeenAny() bool {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	return len(sb.seen) > 0
}

// knowsSpared reports whether any of the chosen sites has been seen whose use has never failed.
func (sb *sabotage) knowsSpared(chosen func(site) bool) bool {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	for at := range sb.seen {
		if chosen(at) && !sb.failed[at.use] {
			return true
		}
	}
	return false
}

// uses returns a value for Coverage.DiskUses.
func (sb *sabotage) uses(faults Faults) map[string]bool {
	sb.mu.Lock()
	defer sb.mu.Unlock()
	uses := map[string]bool{}
	for at := range sb.seen {
		isListed := at.occasion != atStart || sb.failed[at.use] // the first start has many that no episode can reach
		if isListed && (faults&DiskErrors != 0 || at.kind == memfs.Sync) {
			uses[at.use.String()] = sb.failed[at.use]
		}
	}
	return uses
}

// see returns the site of an operation. The lock must be held.
func (sb *sabotage) see(s *server, op diskOp, when occasion) site {
	if sb.seen == nil {
		sb.kinds = map[string]string{}
		sb.seen = map[site]bool{}
		sb.failed = map[use]bool{}
	}
	if sb.kinds[op.name] == "" {
		sb.kinds[op.name] = varying.ReplaceAllString(s.relative(op.name), "*")
	}
	at := site{use: use{kind: op.kind, file: sb.kinds[op.name]}, occasion: when}
	sb.seen[at] = true
	return at
}

// relative shortens the name of a file for a report.
func (s *server) relative(name string) string {
	switch {
	case name == string(s.dir):
		return "Server.Dir"
	case strings.HasPrefix(string(s.dir), name+string(filepath.Separator)):
		return "a parent of Server.Dir"
	}
	return filepath.ToSlash(strings.TrimPrefix(name, string(s.dir)+string(filepath.Separator)))
}

func (p *process) occasion() occasion {
	status := p.server.status()
	if status.Writing && status.Saving == 0 {
		runtime.Gosched() // a Node may not have noticed yet that its Ready was received
		status = p.server.status()
	}
	switch {
	case status.Applied < p.snapshot.Load():
		return inSnapshot
	case p.api.Load() == nil:
		return atStart
	case status.Offered == watch.AcksVote || status.Offered == watch.AcksTerm: // a busy machine may delay the Node even longer
		return inVote
	case status.Saving != 0:
		return inReady
	}
	return otherwise
}

// sabotage implements saboteur. After a failure, the server stays off until the driver has looked at it.
func (p *process) sabotage(op diskOp) error {
	s, sb := p.server, &p.server.run.sabotage
	when := p.occasion()
	sb.mu.Lock()
	defer sb.mu.Unlock()
	if p.Crashed() {
		return nil
	}
	at, o := sb.see(s, op, when), sb.order
	var err error
	if o != nil && o.server == s {
		err = o.wants(at, op)
	}
	f := p.failure.Load()
	if err == nil {
		f.follow(op, at)
		return nil
	}
	sb.failed[at.use] = true
	if !o.lasts {
		sb.order = nil
	}
	if f == nil {
		s.off.Store(true)
		p.excused.Store(true)
		sb.failures = append(sb.failures, p.noteFailure(op, at, err, o.fatal))
	}
	if o.fatal && !p.cutOff(killed) { // at once, so that no other goroutine of the process gets ahead
		return nil
	}
	return err
}

// syncFailed implements saboteur.
func (p *process) syncFailed(err error) error {
	if !p.failure.Load().fatal {
		return err
	}
	left, err := p.copyDisks()
	p.server.check(err)
	p.leave(left, ", before it sees that error")
	return nil
}

// errno returns the error of a single failure. Where space is allocated late, even a sync may lack it.
func (r *run) errno(kind memfs.OpKind) error {
	if r.clock.noise(sourceDisk)%2 == 0 && (kind == memfs.Create || kind == memfs.Write || kind == memfs.Sync) {
		return syscall.ENOSPC
	}
	return syscall.EIO
}
