package conformance

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/replica"
)

// machine is a replica.Machine without its type parameters.
type machine interface {
	Snapshot() (func(io.Writer) error, error)
	Restore(io.Reader) error
}

// instance is one copy of the machine. It is used as package replica would use it. Its methods
// stop the experiment if the machine fails or panics.
type instance struct {
	t       *Tester
	machine machine
	dir     string // "" for a machine in memory
	applied int    // the number of commands in the state
	skipped int    // the number of entries without a command
	// pending: commands were applied since the last Commit. A Commit is slow, so it waits until
	// another method is called.
	pending bool
	closed  bool
}

// largeSnapshot is the size in bytes above which a snapshot is large.
const largeSnapshot = 64 << 10

// start returns a copy that has applied the given commands.
func (t *Tester) start(commands ...command) *instance {
	c := t.open(t.newDir())
	return c.orClose(func() { c.applyAll(commands) })
}

// startFrom returns a copy that has restored a snapshot.
func (t *Tester) startFrom(s snapshot) *instance {
	c := t.start()
	return c.orClose(func() { c.restore(s) })
}

func (t *Tester) newDir() string {
	if !t.persistent {
		return ""
	}
	dir, err := os.MkdirTemp(t.dir, "alone-")
	must(err)
	return dir
}

func (t *Tester) open(dir string) *instance {
	c := &instance{t: t, dir: dir}
	c.call(diskFails, "New", func() error {
		c.machine = t.create(dir)
		return nil
	})
	if _, ok := c.machine.(replica.Positioned); ok {
		c.skipped = 1 // so that the first command comes after the snapshot of a new machine
	}
	return c
}

// must panics if the files of the test itself fail. The test cannot go on without a disk.
func must(err error) {
	if err != nil {
		panic(fmt.Sprintf("rafttest: %v", err))
	}
}

// orClose calls f, and closes the copy if f stops the experiment.
func (c *instance) orClose(f func()) *instance {
	if proof := guard(f); proof != nil {
		c.close()
		panic(proof)
	}
	return c
}

func (c *instance) close() {
	guard(c.flush) // Close may wait for an open transaction
	if closer, ok := c.machine.(io.Closer); ok && !c.closed {
		c.closed = true
		_ = closer.Close() // no experiment relies on it
	}
}

// call runs code of the machine.
func (c *instance) call(blame cause, name string, f func() error) {
	if err := recovered(f); err != nil {
		stop(blame, c.applied, "%s fails: %v", name, err)
	}
}

func recovered(f func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%v (%s)", reason, placeOfPanic())
		}
	}()
	return f()
}

// placeOfPanic returns the file and line of the current panic. Call it in the deferred function.
func placeOfPanic() string {
	const mostFrames = 32
	const ownFrames = 3 // runtime.Callers, this function and the deferred one
	callers := make([]uintptr, mostFrames)
	n := runtime.Callers(ownFrames, callers)
	frames := runtime.CallersFrames(callers[:n])
	for {
		frame, more := frames.Next()
		inRuntime := strings.HasPrefix(frame.Function, "runtime.") || strings.HasPrefix(frame.Function, "internal/runtime/")
		if !more || !inRuntime {
			return fmt.Sprintf("%s:%d", filepath.Base(frame.File), frame.Line)
		}
	}
}

// execute calls Apply. data are the bytes of cmd, which Apply may keep.
func (c *instance) execute(cmd command, data []byte) any {
	return c.executeWith(cmd, func() (any, error) { return c.t.apply(c.machine, data) })
}

func (c *instance) executeWith(cmd command, apply func() (any, error)) (result any) {
	c.at(applyPanics, c.index()+1)
	if err := recovered(func() (err error) { result, err = apply(); return err }); err != nil {
		stop(applyPanics, c.applied, "the command %s has no result: %v", show(cmd.value), err)
	}
	c.applied++
	c.pending = true
	return result
}

// flush commits the pending commands.
func (c *instance) flush() {
	if c.pending {
		c.commit(c.index())
	}
}

func (c *instance) commit(index int) {
	c.pending = false
	if c.t.persistent {
		c.call(diskFails, "Commit", func() error { return c.disk().Commit(uint64(index)) })
	}
}

func (c *instance) disk() replica.Persistent { return c.machine.(replica.Persistent) }

func (c *instance) apply(cmd command) any { return c.execute(cmd, bytes.Clone(cmd.data)) }

func (c *instance) applyAll(commands []command) {
	for _, cmd := range commands {
		c.apply(cmd)
	}
	c.flush()
}

// read returns what a client reads, or nil if there is no Read.
func (c *instance) read() (value any) {
	c.flush()
	if c.t.read != nil {
		c.call(readPanics, "Read", func() error {
			value = c.t.read(c.machine)
			return nil
		})
	}
	return value
}

// snapshot is a written snapshot of the state after a number of commands.
type snapshot struct {
	data    []byte
	applied int
}

// beginSnapshot calls Snapshot. Its result writes the snapshot.
func (c *instance) beginSnapshot() func() snapshot {
	c.flush()
	var write func(io.Writer) error
	c.call(snapshotFails, "Snapshot", func() (err error) {
		write, err = c.machine.Snapshot()
		return err
	})
	applied := c.applied
	return func() snapshot {
		var file bytes.Buffer
		if err := recovered(func() error { return write(&file) }); err != nil {
			stop(snapshotFails, applied, "writing the snapshot fails: %v", err) // Apply may be changing c.applied
		}
		return snapshot{data: file.Bytes(), applied: applied}
	}
}

func (c *instance) snapshot() snapshot { return c.beginSnapshot()() }

func (c *instance) restore(s snapshot) {
	c.beginRestore(s)
	c.commit(max(c.index(), 1))
}

// beginRestore makes the calls of a restore, except for the last Commit.
func (c *instance) beginRestore(s snapshot) {
	c.flush()
	c.commit(0)
	c.applied = s.applied
	c.at(snapshotFails, c.index())
	c.call(snapshotFails, "Restore", func() error { return c.machine.Restore(bytes.NewReader(s.data)) })
}

// behavesLike applies commands to both copies, and describes the first read or result in which c
// differs from model. It returns "" if there is none.
func (c *instance) behavesLike(model *instance, commands []command) (example string) {
	reads := func(when string) bool {
		want, have := model.read(), c.read()
		if !Equal(want, have) {
			example = fmt.Sprintf("%sreads %s", when, contrast(want, have))
		}
		return example == ""
	}
	if !reads("") {
		return example
	}
	for i, cmd := range commands {
		want := model.apply(cmd)
		var have any
		if proof := guard(func() { have = c.apply(cmd) }); proof != nil {
			return fmt.Sprintf("fails %s: %s", later(i+1), proof.example)
		}
		if !Equal(want, have) {
			return fmt.Sprintf("responds to %s with %s, %s", show(cmd.value), contrast(want, have), later(i+1))
		}
	}
	reads(later(len(commands)) + " ")
	return example
}

func later(commands int) string { return advice.PlainCount(commands, "command") + " later" }
