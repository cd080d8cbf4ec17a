package runner

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/codec"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/prefetch"
	"github.com/raft/raft/raftpb"
)

// Machine is replica.Machine.
type Machine[C, R any] interface {
	// Apply executes a command.
	Apply(C) R
	// Snapshot returns a function that writes the current state.
	Snapshot() (func(io.Writer) error, error)
	// Restore replaces the whole state.
	Restore(io.Reader) error
}

// Persistent is replica.Persistent.
type Persistent interface {
	// Applied returns the index of the last Commit on disk.
	Applied() (uint64, error)
	// Commit stores what was applied, with the index.
	Commit(index uint64) error
	// Sync makes the commits durable.
	Sync() error
}

// Extras are the optional methods of a machine. Each may be nil.
type Extras struct {
	At     func(index, term uint64)
	Digest func() (func(io.Writer) error, error)
	Pin    Pin
}

// Pin is replica.Pinner.Pin.
type Pin func() (snapshot io.ReaderAt, size int64, release func())

// FindExtras returns the extras of a machine, or nil. Their signatures name types of package replica, so that passes
// ExtrasOf[replica.Position, replica.DigestWriter].
type FindExtras func(machine any) *Extras

// ExtrasOf is a FindExtras for methods that take the position P and the writer W, which any io.Writer must implement.
func ExtrasOf[P ~struct{ Index, Term uint64 }, W io.Writer](machine any) (extras *Extras) {
	if p, ok := machine.(interface{ At(P) }); ok {
		extras = &Extras{At: func(index, term uint64) { p.At(P{Index: index, Term: term}) }}
	}
	if p, ok := machine.(interface {
		Pin() (io.ReaderAt, int64, func())
	}); ok {
		extras = cmp.Or(extras, &Extras{})
		extras.Pin = p.Pin
	}
	if d, ok := machine.(interface{ Digest() (func(W) error, error) }); ok {
		extras = cmp.Or(extras, &Extras{})
		extras.Digest = func() (func(io.Writer) error, error) {
			write, err := d.Digest()
			if write == nil {
				return nil, err
			}
			return func(w io.Writer) error { return write(w.(W)) }, err
		}
	}
	return extras
}

// Failure has the fields of replica.ApplyError, which describes them.
type Failure struct {
	Index   uint64
	Command []byte
	Reason  any
	Stack   []byte
}

// Why describes the Reason, without any part of the command, and without the value of a panic.
func (f Failure) Why() string {
	if err, ok := f.Reason.(*codec.DecodeError); ok {
		return "it cannot be decoded: " + err.Error()
	}
	return private.Placeholder
}

// AnyMachine is a Machine without its type parameters.
type AnyMachine interface {
	// At tells a replica.Positioned the position of the next command or snapshot.
	At(index, term uint64)
	// Apply executes an encoded command. It stores the command's result in the variable that
	// result points to, unless result is nil. The tag says whether an unknown field is an error.
	// Its error is a *codec.DecodeError.
	Apply(command []byte, tag wire.Tag, result any) error
	// Snapshot returns a function that writes the current state.
	Snapshot() (func(io.Writer) error, error)
	// Restore replaces the whole state.
	Restore(io.Reader) error
	// Digester returns replica.Digester.Digest, or nil.
	Digester() func() (func(io.Writer) error, error)
	// Persistent returns the state machine as a Persistent, or nil if its state is in memory.
	Persistent() Persistent
	// Prefetch begins to load the memory that apply will need.
	Prefetch()
	// Failed returns the error with which the member ends if a command cannot be applied.
	Failed(Failure) error
	// Pinner returns nil unless the machine is a replica.Pinner, and Persistent.
	Pinner() Pin
	// Previewer returns nil unless the machine is a replica.Previewer.
	Previewer() func([]*raftpb.Entry)
}

// Typed turns a Machine into an AnyMachine.
type Typed[M Machine[C, R], C, R any] struct {
	Machine M
	codec   codec.Codec[C]
	extras  *Extras // nil for most machines
}

// NewTyped chooses the encoding by the type of the commands, and checks the methods of the machine. Its error matches ErrConfig.
func NewTyped[M Machine[C, R], C, R any](machine M, find FindExtras) (Typed[M, C, R], error) {
	c, err := codec.New[C]()
	if err != nil {
		err = fmt.Errorf("%w: %w", base.ErrConfig, err)
	} else {
		err = CheckMethods[C](machine, find)
	}
	return Typed[M, C, R]{codec: c}.With(machine, find), err
}

// With returns the same encoding with another machine.
func (t Typed[M, C, R]) With(machine M, find FindExtras) Typed[M, C, R] {
	return Typed[M, C, R]{Machine: machine, codec: t.codec, extras: find(machine)}
}

// At implements AnyMachine.
func (t *Typed[M, C, R]) At(index, term uint64) {
	if t.extras != nil && t.extras.At != nil {
		t.extras.At(index, term)
	}
}

// Digester implements AnyMachine.
func (t *Typed[M, C, R]) Digester() func() (func(io.Writer) error, error) {
	if t.extras == nil {
		return nil
	}
	return t.extras.Digest
}

// Pinner implements AnyMachine.
func (t *Typed[M, C, R]) Pinner() Pin {
	if t.extras == nil || t.Persistent() == nil {
		return nil
	}
	return t.extras.Pin
}

// Previewer implements AnyMachine.
func (t *Typed[M, C, R]) Previewer() func([]*raftpb.Entry) {
	p, wants := any(t.Machine).(interface{ Preview(uint64, C) })
	if !wants {
		return nil
	}
	return func(entries []*raftpb.Entry) {
		for _, e := range entries {
			if !wire.IsCommand(e) {
				continue
			}
			if c, err := t.codec.Decode(slices.Clip(wire.CommandIn(e)), false); err == nil { // Apply reports an error
				p.Preview(e.Index, c)
			}
		}
	}
}

// Encode returns room for a tag, followed by the encoded command. It fails if the command would not
// arrive as it was given.
func (t *Typed[M, C, R]) Encode(command C) ([]byte, error) {
	return t.codec.Encode(wire.TagSize, command)
}

// Failed returns an error for the simulator, whose commands are no secret. Package replica replaces this method.
func (t *Typed[M, C, R]) Failed(f Failure) error {
	return fmt.Errorf("applying command %.200q at index %d: %s", f.Command, f.Index, f.Why())
}

// The entries of one message, or of one read of the log, may share an array of a few MiB at most. A machine that keeps a
// command would hold all of that. So it gets a copy of each such command that has less than largeCommand bytes.
// Data with spare capacity share no array: an append would overwrite their neighbour.
const largeCommand = 1 << 20

// Apply implements AnyMachine.
func (t *Typed[M, C, R]) Apply(command []byte, tag wire.Tag, result any) error {
	if t.codec.SharesData() && len(command) < largeCommand && cap(command) == len(command) {
		command = bytes.Clone(command)
	}
	command = slices.Clip(command)
	c, err := t.decode(command, tag)
	if err != nil {
		return err
	}
	r := t.Machine.Apply(c)
	if p, ok := result.(*R); ok {
		*p = r
	}
	return nil
}

// decode makes the checks that the sender of a command has made, too.
func (t *Typed[M, C, R]) decode(command []byte, tag wire.Tag) (C, error) {
	c, err := t.codec.Decode(command, tag.Strict())
	if err == nil && tag.StrictEnums() {
		err = t.codec.CheckEnums(command, c)
	}
	if err != nil {
		return c, codec.NewDecodeError[C](err)
	}
	return c, nil
}

// Decode returns the command in an entry. It shares no memory with the log.
func (t *Typed[M, C, R]) Decode(e *raftpb.Entry) (C, error) {
	command := wire.CommandIn(e)
	if t.codec.SharesData() {
		command = bytes.Clone(command)
	}
	c, err := t.decode(command, wire.ReadTag(e.Data))
	if err != nil {
		err = fmt.Errorf("replica: decoding the command at index %d: %w", e.Index, err)
	}
	return c, err
}

// Snapshot implements AnyMachine.
func (t *Typed[M, C, R]) Snapshot() (func(io.Writer) error, error) {
	return t.Machine.Snapshot()
}

// Prefetch implements AnyMachine.
func (t *Typed[M, C, R]) Prefetch() { prefetch.Object(t) }

// Restore implements AnyMachine.
func (t *Typed[M, C, R]) Restore(r io.Reader) error { return t.Machine.Restore(r) }

// Persistent implements AnyMachine.
func (t *Typed[M, C, R]) Persistent() Persistent {
	p, _ := any(t.Machine).(Persistent)
	return p
}

// ReplaceState makes the calls that must surround a Restore. The given function calls Restore, and wraps its error.
func ReplaceState(machine AnyMachine, index, term uint64, restore func() error) error {
	disk := machine.Persistent()
	if disk != nil {
		if err := call("Commit", func() error { return disk.Commit(0) }); err != nil {
			return fmt.Errorf("replica: preparing to restore a snapshot: %w", err)
		}
	}
	if err := call("At", func() error { machine.At(index, term); return nil }); err != nil {
		return fmt.Errorf("replica: preparing to restore a snapshot: %w", err)
	}
	if err := guard(fmt.Sprintf("replica: restoring the snapshot at %d", index), restore); err != nil || disk == nil {
		return err
	}
	if err := call("Commit", func() error { return disk.Commit(index) }); err != nil {
		return fmt.Errorf("replica: committing the snapshot at index %d: %w", index, err)
	}
	return nil
}

// call calls a method of a machine. Its error or panic becomes a private.Error.
func call(method string, f func() error) error {
	return guard(method, func() error { return private.Wrap(f()) })
}

// guard returns a panic as an error that names the method, so that the other groups go on.
func guard(method string, f func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = private.Panic(method, reason)
		}
	}()
	return f()
}

var errNoSnapshot = errors.New("replica: the state machine's Snapshot or Digest method returned no function (nil) and no error")

// TakeSnapshot calls Snapshot. A panic there does not damage the state, so it becomes an error.
// It is for test tools, so the error has the machine's message.
func TakeSnapshot(m AnyMachine) (write func(io.Writer) error, err error) {
	write, err = take(m.Snapshot)
	return write, private.Reveal(err)
}

// take calls Snapshot or Digest. It returns either a function or an error.
func take(snapshot func() (func(io.Writer) error, error)) (write func(io.Writer) error, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = private.Panic("replica: the state machine's Snapshot or Digest method", reason)
		}
	}()
	write, err = snapshot()
	switch {
	case write == nil:
		return nil, cmp.Or(err, errNoSnapshot)
	case err != nil:
		release(write, err)
		return nil, err
	}
	return write, nil
}

// release calls a function of Snapshot or Digest with a writer that fails, because the function may hold a transaction.
func release(write func(io.Writer) error, why error) {
	_ = snapshot.CallWrite(write, WriterFunc(func([]byte) (int, error) { return 0, why })) // it can only repeat why
}
