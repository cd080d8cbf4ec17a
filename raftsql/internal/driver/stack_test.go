package driver

import (
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"
)

func connWithStack(t *testing.T) *conn {
	raw, err := sqlite3.Open(":memory:")
	require.NoError(t, err)
	c := &conn{raw: raw}
	t.Cleanup(c.free)
	c.stack, err = newStack(raw)
	require.NoError(t, err)
	return c
}

// SQLite's heap goes on below the stack, and a string may end at its last byte.
func TestStringsBelowTheStackCanBeRead(t *testing.T) {
	c := connWithStack(t)
	read := func(env *sqlite3.ExtEnv) noExtension {
		const length = 8
		at := c.stack.top - stackRegion - length
		require.NoError(t, c.guard(func() error {
			copy(make([]byte, 1024), env.Buf[at:])
			return nil
		}))
		return noExtension{}
	}
	require.NoError(t, c.raw.ExtensionInit(read, func() (_, _, _, _ int64) { return }))
}

func TestPanicOfSQLiteNamesItsLimit(t *testing.T) {
	long := "SELECT 0" + strings.Repeat(" EXCEPT SELECT 1", 499)
	for name, test := range map[string]struct {
		ownStack bool
		text     string
		want     error
	}{
		"larger stack": {false, long, nil},
		"own stack":    {true, long, errTooDeep},
		"memory":       {false, "SELECT randomblob(900000000)", errOutOfMemory},
	} {
		c := connWithStack(t)
		if test.ownStack {
			c.stack.top = c.stack.own
		}
		require.ErrorIs(t, c.guard(func() error { return c.raw.Exec(test.text) }), test.want, name)
	}
}
