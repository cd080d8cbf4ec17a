package program

import (
	"context"
	"runtime"
	"slices"
	"time"

	"github.com/raft/raft/raftlog/memfs"
)

// Goroutines cannot be killed, and many programs panic at an error of their disk. So a crash first cuts the process
// off, and then copies its disks for the next process. Each state that they reach after the cut is a fair
// result: a real server could have lost its network, and crashed a little later.

// ending is the way in which a process ends.
type ending string

const (
	killed     ending = "is killed"
	powerLost  ending = "loses power, and all unsynced data"
	writesTorn ending = "loses power, and some unsynced data"
	shutDown   ending = "shuts down"
)

// remains is what the two disks of a server held at one instant.
type remains struct {
	files *memfs.FS
	real  image
}

// crash may be called by any goroutine, also one of the program. when describes the moment, for the timeline.
func (p *process) crash(how ending, when string) {
	if how == shutDown && p.api.Load() == nil {
		how = killed
	}
	if !p.cutOff(how) {
		return
	}
	if how == shutDown {
		p.end(when)
		return
	}
	left, err := p.copyDisks()
	p.server.check(err)
	p.leave(left, when)
}

// crashInWrite crashes a process that is about to get a Ready. Writes to real files cannot be intercepted. So the
// sampler looks at the files until the program is idle. If it sees a state between two writes, that one remains.
func (p *process) crashInWrite(how ending) {
	s, r := p.server, p.server.run
	if how == shutDown || !p.hasRealFiles() {
		p.crash(how, "")
		return
	}
	if !p.cutOff(how) {
		return
	}
	r.sampler.processes <- p
	<-r.sampler.states // the first one is taken
	time.AfterFunc(time.Nanosecond, func() {
		states := <-r.sampler.states
		last, err := p.copyDisks()
		s.check(err)
		if len(states) == 0 {
			states = []remains{last}
		}
		between := slices.DeleteFunc(states[1:], func(state remains) bool { return state.real.equal(last.real) })
		if len(between) == 0 {
			p.leave(states[0], "")
			return
		}
		r.journal.count(func(c *Coverage) { c.BetweenRealWrites++ })
		p.leave(pick(r.clock.stream(r.clock.noise(sourceDisk, s.id)), between...), ", between two writes to its real files")
	})
}

// cutOff makes sure that nothing counts which the process does from now on. It returns false if that was done before.
func (p *process) cutOff(how ending) bool {
	if p.crashed.Swap(true) {
		return false
	}
	p.ending = how
	p.net.Kill(how == powerLost || how == writesTorn)
	return true
}

// leave sets the disks of the next process.
func (p *process) leave(left remains, when string) {
	s, r := p.server, p.server.run
	if p.ending != killed {
		p.beforePowerCut(left.files)
	}
	switch p.ending {
	case powerLost:
		left.files.PowerFailure(nil, 0)
	case writesTorn:
		left.files.PowerFailure(r.clock.stream(r.clock.noise(sourceDisk, s.id)), 0.5)
	}
	p.remains = left
	r.journal.count(func(c *Coverage) {
		c.Crashes++
		if left.real.hasFiles() {
			c.OnRealFiles = 1
		}
	})
	p.end(when)
}

func (p *process) end(when string) {
	p.server.run.recording.end(p)
	p.server.run.note("member %d %s%s", p.server.name(), p.ending, when)
	p.cancel()
}

func (p *process) hasRealFiles() bool {
	im, _ := p.server.dir.read() // copyDisks reports errors
	return im.hasFiles()
}

// copyDisks works while the program writes. It reads the real files until two results in a row are equal: the directory
// had that state between the two reads. The writes end soon, because virtual time stands still meanwhile.
func (p *process) copyDisks() (remains, error) {
	before, errBefore := p.server.dir.read()
	for {
		files := p.files.Clone()
		after, err := p.server.dir.read()
		if err != nil && errBefore != nil || err == nil && errBefore == nil && after.equal(before) {
			return remains{files: files, real: after}, err
		}
		before, errBefore = after, err
		runtime.Gosched()
	}
}

// sampler copies the disks of a process again and again. It runs outside the bubble, so that virtual time
// moves as soon as the program is idle. It serves one process at a time.
type sampler struct {
	processes chan *process
	// states yields twice for each process: after the first copy, and to end the sampling.
	states chan []remains
}

// maxSamples bounds the memory of the sampler.
const maxSamples = 8

// start must be called outside the bubble.
func (s *sampler) start() (stop func()) {
	s.processes, s.states = make(chan *process), make(chan []remains)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		for {
			select {
			case p := <-s.processes:
				s.sample(ctx, p)
			case <-ctx.Done():
				return
			}
		}
	}()
	return cancel
}

func (s *sampler) sample(ctx context.Context, p *process) {
	var states []remains
	look := func() {
		state, err := p.copyDisks()
		isNew := len(states) == 0 || !state.real.equal(states[len(states)-1].real)
		if err == nil && isNew && len(states) < maxSamples {
			states = append(states, state)
		}
	}
	look()
	s.states <- nil
	for ctx.Err() == nil {
		select {
		case s.states <- states:
			return
		default:
			look()
			runtime.Gosched()
		}
	}
}
