package driver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"
)

func TestPanicOfSQLiteNamesItsLimit(t *testing.T) {
	long := strings.Repeat(" EXCEPT SELECT 1", 499)
	deep := "SELECT 0"
	for range 40 {
		deep = fmt.Sprintf("SELECT * FROM (%s)%s", deep, long)
	}
	for name, test := range map[string]struct {
		text string
		want error
	}{
		"long":   {"SELECT 0" + long, nil},
		"stack":  {deep, errTooDeep},
		"memory": {"SELECT randomblob(900000000)", errOutOfMemory},
	} {
		raw, err := sqlite3.Open(":memory:")
		require.NoError(t, err)
		c := &conn{raw: raw}
		t.Cleanup(c.free)
		c.stackPointer, err = stackPointerOf(raw)
		require.NoError(t, err)
		require.ErrorIs(t, c.guard(func() error { return raw.Exec(test.text) }), test.want, name)
	}
}
