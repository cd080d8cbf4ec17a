package driver

import (
	"errors"
	"fmt"
	"reflect"
	"runtime/debug"

	"github.com/ncruces/go-sqlite3"
)

// SQLite keeps its local variables on a stack in the memory of its connection. The stack of package sqlite3 has 64 KiB,
// and overflows long before SQLite's own limits apply. So calls run on a larger one, which lies in SQLite's heap.
//
// Some recursions have no limit, such as a chain of triggers. An inaccessible region below the stack turns their overflow
// into a panic, before it can overwrite the heap.
const (
	// stackSize costs only address space until it is used.
	stackSize = 2 << 20
	// stackGuardSize exceeds each frame of SQLite, and is a multiple of each system's page size.
	stackGuardSize = 64 << 10
	// stackMargin is readable, and lies below that region. The search for the end of a string reads a little beyond it.
	stackMargin = stackGuardSize
	stackRegion = stackMargin + stackGuardSize + stackSize
)

var (
	errTooDeep = errors.New("raftsql: the transaction was rolled back, because the statement or one of its values is too " +
		"deeply nested for SQLite's stack: use fewer levels of views, subqueries, triggers or JSON")
	errOutOfMemory = fmt.Errorf("raftsql: the transaction was rolled back, because it needs more than the %d MiB of memory "+
		"that SQLite has for a connection: split the statement, or use smaller values", maxMemory>>20)
)

// stack is the larger stack of one conn. The zero stack leaves SQLite on its own.
type stack struct {
	pointer *int32 // SQLite's stack pointer
	// own and top are the values of the pointer if SQLite's own stack, or this one, is empty.
	own, top int32
	guard    uintptr // the address of the inaccessible region
}

// noExtension lets newStack reach the memory of a connection, which package sqlite3 shows only to extensions.
type noExtension struct{}

func (noExtension) Xsqlite3_extension_init(_, _, _ int32) int32 { return 0 }

// newStack keeps SQLite's own stack if the memory is a slice of Go, as on old versions of Windows. That cannot be protected.
func newStack(raw *sqlite3.Conn) (s stack, err error) {
	const wasmPage = 64 << 10
	reserve := func(env *sqlite3.ExtEnv) noExtension {
		pointer, base := env.X__stack_pointer(), *env.X__memory_base()
		s = stack{pointer: pointer, own: *pointer, top: *pointer}
		if isMapped := int64(cap(env.Buf)) == env.Max*wasmPage; isMapped {
			guard := env.Buf[base+stackMargin:][:stackGuardSize]
			s.top, s.guard = base+stackRegion, reflect.ValueOf(guard).Pointer()
			err = forbidAccess(guard)
		}
		return noExtension{}
	}
	layout := func() (size, alignment, _, _ int64) { return stackRegion, stackGuardSize, 0, 0 }
	if err := raw.ExtensionInit(reserve, layout); err != nil {
		return stack{}, err
	}
	if err != nil {
		return stack{}, fmt.Errorf("protecting SQLite's stack: %w", err)
	}
	return s, nil
}

// run calls f on this stack. After a panic, the pointer stays behind, so package sqlite3 does not enter SQLite to close it.
func (s *stack) run(f func() error) error {
	if s.pointer == nil || *s.pointer != s.own {
		return f()
	}
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	*s.pointer = s.top
	err := f()
	if *s.pointer == s.top {
		*s.pointer = s.own
	}
	return err
}

// overflowed reports whether a panic comes from an access below the stack. SQLite's own stack ends at address 0.
func (s *stack) overflowed(reason any) bool {
	if fault, isFault := reason.(interface{ Addr() uintptr }); isFault {
		return fault.Addr()-s.guard < stackGuardSize
	}
	return s.pointer != nil && *s.pointer < 0
}

// explainPanic names the limit that has caused a panic, if any.
func (c *conn) explainPanic(reason any) error {
	switch {
	case c.stack.overflowed(reason):
		return errTooDeep
	case isOutOfMemory(reason):
		return errOutOfMemory
	}
	return fmt.Errorf("raftsql: the transaction was rolled back, because a function has panicked: %v", reason)
}
