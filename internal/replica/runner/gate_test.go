package runner

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// A backup and the runner may both want to call Snapshot.
func TestSnapshotsAreTakenInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g gate
		began, ended := time.Now(), make(chan error)
		take := func(timeout time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			j := g.beginWholeJob()
			err := j.copy(ctx, func() (func(io.Writer) error, error) { time.Sleep(time.Minute); return (&sum{}).Snapshot() })
			j.End(io.EOF)
			ended <- err
		}
		for _, timeout := range []time.Duration{time.Hour, time.Hour, time.Second} {
			go take(timeout)
			synctest.Wait()
		}
		assert.ErrorIs(t, <-ended, context.DeadlineExceeded)
		assert.NoError(t, <-ended)
		assert.NoError(t, <-ended)
		assert.Equal(t, 2*time.Minute, time.Since(began))
		assert.Nil(t, g.work, "an idle gate holds no memory")
	})
}
