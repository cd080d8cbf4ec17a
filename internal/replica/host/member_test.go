package host

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/raftlog/memfs"
)

// The worker has accepted the events, and ends without running them. No timer fires after a test's bubble has ended.
func TestQueriesEndWithTheHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hostOn(t, memfs.New(), 1)
		m := &Member{host: h, worker: h.loops[0].Worker}
		assert.Equal(t, "this member is busy", m.explain())
		h.cancel()
		began := time.Now()
		assert.Equal(t, "this member has stopped", m.explain())
		assert.False(t, query(m, time.After(explainTimeout), func(*engine.Engine) bool { return true }))
		assert.Zero(t, time.Since(began))
	})
}
