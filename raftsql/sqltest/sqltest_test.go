package sqltest_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/sqltest"
)

// witness keeps the failure of a test.
type witness struct {
	testing.TB
	failure string
}

func (w *witness) Fatal(args ...any)                 { w.failure = fmt.Sprint(args...); runtime.Goexit() }
func (w *witness) Fatalf(format string, args ...any) { w.Fatal(fmt.Sprintf(format, args...)) }

func TestMachineFindsACommandThatDiffers(t *testing.T) {
	tier.Long(t)
	calls := 0
	for name, value := range map[string]func() any{
		"clock":    func() any { return time.Now() },
		"variable": func() any { calls++; return calls },
		"map": func() any {
			return fmt.Sprint(slices.Collect(maps.Keys(map[int]bool{1: true, 2: true, 3: true, 4: true})))
		},
	} {
		app := raftsql.New("CREATE TABLE t (a)")
		store := raftsql.Define(app, "store", func(tx *raftsql.Tx, _ int) (bool, error) {
			_, err := tx.Exec("INSERT INTO t VALUES (?)", value())
			return true, err
		})
		w, done := &witness{TB: t}, make(chan struct{})
		go func() {
			defer close(done)
			sqltest.Machine{App: app, Request: func(*rand.Rand) sqltest.Request { return sqltest.Call(store, 0) }}.Run(w)
		}()
		<-done
		assert.Contains(t, w.failure, "store", name)
	}
}
