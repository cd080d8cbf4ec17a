package driver

import (
	"errors"
	"fmt"

	"github.com/ncruces/go-sqlite3"
)

// SQLite keeps its local variables on a stack in the memory of its connection. Some recursions have no limit, such as a chain
// of triggers. The stack ends at address 0, so its overflow is a panic, which leaves the stack pointer negative.

var (
	errTooDeep = errors.New("raftsql: the transaction was rolled back, because the statement or one of its values is too " +
		"deeply nested for SQLite's stack: use fewer levels of views, subqueries, triggers or JSON")
	errOutOfMemory = fmt.Errorf("raftsql: the transaction was rolled back, because it needs more than the %d MiB of memory "+
		"that SQLite has for a connection: split the statement, or use smaller values", maxMemory>>20)
)

// noExtension reaches the memory of a connection, which package sqlite3 shows only to extensions.
type noExtension struct{}

func (noExtension) Xsqlite3_extension_init(_, _, _ int32) int32 { return 0 }

func stackPointerOf(raw *sqlite3.Conn) (pointer *int32, _ error) {
	err := raw.ExtensionInit(func(env *sqlite3.ExtEnv) noExtension {
		pointer = env.X__stack_pointer()
		return noExtension{}
	}, func() (_, _, _, _ int64) { return })
	return pointer, err
}

// explainPanic names the limit that has caused a panic, if any.
func (c *conn) explainPanic(reason any) error {
	switch {
	case c.stackPointer != nil && *c.stackPointer < 0:
		return errTooDeep
	case isOutOfMemory(reason):
		return errOutOfMemory
	}
	return fmt.Errorf("raftsql: the transaction was rolled back, because a function has panicked: %v", reason)
}
