package host

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/engine"
)

// The worker has accepted the events, and ends without running them. No timer fires after a test's bubble has ended.
func TestQueriesEndWithTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		m := &Member{host: &Host{ctx: ctx}, worker: &Worker{wake: make(chan struct{}, 1)}}
		assert.Equal(t, "this member is busy", m.explain())
		cancel()
		began := time.Now()
		assert.Equal(t, "this member has stopped", m.explain())
		assert.False(t, query(m, time.After(explainTimeout), func(*engine.Engine) bool { return true }))
		assert.Zero(t, time.Since(began))
	})
}
