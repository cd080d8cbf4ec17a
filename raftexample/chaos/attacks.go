package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/notify"
)

// attack is a fault that the program causes. If run returns errSkipped, the attack was not
// possible. Other errors usually mean that the cluster broke a promise.
type attack struct {
	name   string
	weight int
	run    func(r *run, ctx context.Context) error
}

var errSkipped = errors.New("skipped")

// attacks lists all attacks. An attack need not clean up, because run.recover ends all faults.
var attacks = []attack{
	{"kill one member", 6, func(r *run, ctx context.Context) error { return r.killSome(ctx, 1) }},
	{"kill two members", 2, func(r *run, ctx context.Context) error { return r.killSome(ctx, 2) }},
	{"kill all members", 2, func(r *run, ctx context.Context) error { return r.killSome(ctx, 3) }},
	{"kill in quick succession", 2, (*run).killAgainAndAgain},
	{"pause a member", 3, (*run).pauseMember},
	{"cut a member off", 3, disturb(fault{cut: true}, true, true)},
	{"cut a member off for long", 1, func(r *run, ctx context.Context) error {
		return r.untilSnapshot(ctx, r.victim(ctx))
	}},
	{"snapshots that are cut", 1, (*run).cutSnapshots},
	{"make a member mute", 2, disturb(fault{silent: true}, true, false)},
	{"make a member deaf", 2, disturb(fault{silent: true}, false, true)},
	{"silent links", 3, disturb(fault{silent: true}, true, true)},
	{"flapping links", 2, func(r *run, ctx context.Context) error {
		return r.flap(ctx, r.victim(ctx), 8, 500*time.Millisecond)
	}},
	{"slow links", 1, (*run).slowDown},
	{"a link between two cut", 2, (*run).cutLink},
	{"a failing write", 2, func(r *run, ctx context.Context) error { return r.failDisk(ctx, failWrite, "input/output error") }},
	{"a failing fsync", 2, func(r *run, ctx context.Context) error { return r.failDisk(ctx, failSync, "input/output error") }},
	{"no space left", 2, func(r *run, ctx context.Context) error { return r.failDisk(ctx, failSpace, "no space left") }},
	{"a full file system", 1, (*run).fillFileSystem},
	{"a flipped bit", 2, func(r *run, ctx context.Context) error { return r.damage(ctx, flipBit) }},
	{"a truncated file", 2, func(r *run, ctx context.Context) error { return r.damage(ctx, truncate) }},
	{"a wiped disk", 2, func(r *run, ctx context.Context) error { return r.c.replace(ctx, r.victim(ctx)) }},
	{"rolling restart", 2, (*run).rollingRestart},
	{"rolling replacement", 1, (*run).rollingReplacement},
}

// some returns n members, chosen at random.
func (r *run) some(n int) []*node {
	nodes := r.c.all()
	r.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	return nodes[:min(n, len(nodes))]
}

// victim returns the member to attack: often the leader, otherwise a random one.
func (r *run) victim(ctx context.Context) *node {
	if r.rng.IntN(2) == 0 {
		if n := r.c.leader(ctx); n != nil {
			return n
		}
	}
	return r.some(1)[0]
}

func (r *run) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.rng.Int64N(int64(most-least)))
}

func (r *run) killSome(ctx context.Context, n int) error {
	for _, n := range r.some(n) {
		r.c.kill(n)
		r.kills++
	}
	return notify.Sleep(ctx, r.between(0, 2*time.Second))
}

// killAgainAndAgain kills and restarts random members in quick succession, so that some are killed
// while they start.
func (r *run) killAgainAndAgain(ctx context.Context) error {
	for range 5 {
		n := r.some(1)[0]
		r.c.kill(n)
		r.kills++
		if err := errors.Join(r.c.start(n), notify.Sleep(ctx, r.between(0, 500*time.Millisecond))); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) pauseMember(ctx context.Context) error {
	n := r.victim(ctx)
	p := n.process().cmd.Process
	if err := freeze(p); err != nil {
		return err
	}
	err := notify.Sleep(ctx, r.between(500*time.Millisecond, 5*time.Second))
	return errors.Join(err, thaw(p))
}

// disturb returns an attack that causes a fault on the links of one member: those on which it
// sends, those on which it receives, or both.
func disturb(f fault, sends, receives bool) func(*run, context.Context) error {
	return func(r *run, ctx context.Context) error {
		out, in := r.c.links(r.victim(ctx))
		if sends {
			r.c.net.set(f, out...)
		}
		if receives {
			r.c.net.set(f, in...)
		}
		return notify.Sleep(ctx, r.between(time.Second, 7*time.Second))
	}
}

// cutSnapshots makes a member need a snapshot, and then interrupts its links several times. It
// reports how many elections this causes; there should be none.
func (r *run) cutSnapshots(ctx context.Context) error {
	leader := r.c.leader(ctx)
	n := r.some(1)[0]
	if leader == nil || n == leader {
		return fmt.Errorf("%w: no member that follows a leader was drawn", errSkipped)
	}
	r.writeMuch(ctx)
	before, err := r.c.status(ctx, leader)
	if err != nil {
		return err
	}
	if err := r.untilSnapshot(ctx, n); err != nil {
		return err
	}
	if err := r.flap(ctx, n, 7, 200*time.Millisecond); err != nil {
		return err
	}
	if after, err := r.c.status(ctx, leader); err == nil {
		r.note("%d elections meanwhile", after.Term-before.Term)
	}
	return nil
}

// untilSnapshot cuts a member off, and writes until the member needs a snapshot to catch up. It
// gives up after 30 seconds.
func (r *run) untilSnapshot(ctx context.Context, n *node) error {
	before, err := r.c.status(ctx, n)
	if err != nil {
		return err
	}
	out, in := r.c.links(n)
	r.c.net.set(fault{cut: true}, append(out, in...)...)
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		leader := r.c.leader(ctx)
		if leader == nil || leader == n {
			if err := notify.Sleep(ctx, 50*time.Millisecond); err != nil {
				return err
			}
			continue
		}
		if st, err := r.c.status(ctx, leader); err == nil && st.FirstIndex > before.LastIndex+1 {
			r.note("it needs a snapshot")
			return nil
		}
		r.writeMany(ctx, leader)
	}
	r.note("the log was kept")
	return ctx.Err()
}

func (r *run) writeMany(ctx context.Context, at *node) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var all sync.WaitGroup
	for writer := range 16 {
		all.Go(func() {
			for range 50 {
				// The member may refuse the write, because it may have lost leadership.
				_, _ = r.c.ask(ctx, at, http.MethodPut, fmt.Sprintf("/kv/small-%d", writer), "v")
			}
		})
	}
	all.Wait()
}

// flap cuts a member off and reconnects it, several times.
func (r *run) flap(ctx context.Context, n *node, times int, most time.Duration) error {
	out, in := r.c.links(n)
	for range times {
		r.c.net.set(fault{cut: true}, append(out, in...)...)
		if err := notify.Sleep(ctx, r.between(most/10, most)); err != nil {
			return err
		}
		r.c.net.heal()
		if err := notify.Sleep(ctx, r.between(most/10, most)); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) slowDown(ctx context.Context) error {
	if _, ok := r.c.net.(*network); !ok {
		return fmt.Errorf("%w: this network has no slow links", errSkipped)
	}
	for _, n := range r.c.all() {
		out, _ := r.c.links(n)
		r.c.net.set(fault{delay: r.between(5*time.Millisecond, 40*time.Millisecond)}, out...)
	}
	return notify.Sleep(ctx, r.between(2*time.Second, 5*time.Second))
}

func (r *run) cutLink(ctx context.Context) error {
	two := r.some(2)
	a, b := two[0].spec.ID, two[1].spec.ID
	r.c.net.set(fault{cut: true}, link{a, b}, link{b, a})
	return notify.Sleep(ctx, r.between(time.Second, 5*time.Second))
}

// failDisk makes file operations of a member fail, and then writes data to the cluster. If the
// member stops, its log must contain the text in says.
func (r *run) failDisk(ctx context.Context, what, says string) error {
	n := r.victim(ctx)
	if _, err := fmt.Fprintln(n.process().commands, what); err != nil {
		return err
	}
	r.writeMuch(ctx)
	return r.requireStopped(n, 10*time.Second, says)
}

// writeMuch writes so much data that the members must create new files.
func (r *run) writeMuch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	value := strings.Repeat("v", 256<<10)
	for i := range 80 {
		nodes := r.c.all()
		// Ignore errors: some members fail during an attack.
		_, _ = r.c.ask(ctx, nodes[i%len(nodes)], http.MethodPut, fmt.Sprintf("/kv/large-%d", i%40), value)
	}
}

// requireStopped waits up to limit for a member to stop. If the member stops, its log must contain
// one of the texts in says. Despite the name, it is no error if the member keeps running.
func (r *run) requireStopped(n *node, limit time.Duration, says ...string) error {
	status, err := n.awaitExit(limit)
	if err != nil {
		r.note("it went on")
		return nil
	}
	if status == 0 {
		return fmt.Errorf("member %d has ended with status 0", n.spec.ID)
	}
	for _, part := range says {
		if strings.Contains(n.lastWords(), part) {
			r.note("it stopped: %s", part)
			return nil
		}
	}
	return fmt.Errorf("member %d has ended without saying %q: %s", n.spec.ID, says, n.lastWords())
}

// fillFileSystem fills the small file system. If no member has its data there, a member is first
// replaced with a new one that does.
func (r *run) fillFileSystem(ctx context.Context) error {
	if r.small == "" {
		return fmt.Errorf("%w: %s", errSkipped, r.whyNoSmall)
	}
	var n *node
	for _, other := range r.c.all() {
		if strings.HasPrefix(other.spec.Dir, r.small) {
			n = other
		}
	}
	if n == nil {
		if err := r.c.remove(ctx, r.some(1)[0]); err != nil {
			return err
		}
		var err error
		if n, err = r.c.join(ctx, r.small); err != nil {
			return err
		}
	}
	filler := filepath.Join(r.small, "filler")
	if err := fill(filler); err != nil {
		return err
	}
	r.writeMuch(ctx)
	err := r.requireStopped(n, 10*time.Second, "no space left")
	return errors.Join(err, os.Remove(filler))
}

// fill writes a file until the disk is full.
func fill(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	for size := 1 << 20; size >= 1<<10; {
		if _, err := f.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	return f.Close()
}

// rollingRestart shuts down and restarts all members, one after the other. Clients must not notice.
func (r *run) rollingRestart(ctx context.Context) error {
	return r.undisturbed(func() error {
		for _, n := range r.c.all() {
			if err := r.c.shutDown(n); err != nil {
				return err
			}
			if err := r.c.start(n); err != nil {
				return err
			}
			if err := r.c.awaitHealth(ctx, 30*time.Second); err != nil {
				return err
			}
		}
		return nil
	})
}

// rollingReplacement replaces all members, one after the other. Clients must not notice.
func (r *run) rollingReplacement(ctx context.Context) error {
	return r.undisturbed(func() error {
		for _, old := range r.c.all() {
			if _, err := r.c.join(ctx, r.c.dir); err != nil {
				return err
			}
			if err := r.c.remove(ctx, old); err != nil {
				return err
			}
		}
		return nil
	})
}

// undisturbed calls work, and checks that meanwhile no read or write fails or takes longer than the
// limit.
func (r *run) undisturbed(work func() error) error {
	r.stalls.reset()
	stop := r.load.startWatch()
	err := work()
	v := stop()
	r.note("slowest read %v, slowest write %v", v.slowestRead.Round(time.Millisecond), v.slowestWrite.Round(time.Millisecond))
	if v.unanswered > 0 {
		r.note("a connection was closed before its write was answered")
	}
	switch {
	case err != nil:
		return err
	case v.failedReads > 0 || v.failedWrites > 0:
		return fmt.Errorf("%d reads and %d writes have failed: %s", v.failedReads, v.failedWrites, v.said)
	case max(v.slowestRead, v.slowestWrite) > r.o.limit:
		return fmt.Errorf("a read took %v (%s) and a write %v (%s), and %v is the limit%s",
			v.slowestRead, v.readCourse, v.slowestWrite, v.writeCourse, r.o.limit, r.stalls)
	}
	return nil
}
