package member_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/rafttest"
)

// findings collects the reports of rafttest.Watch, instead of failing the test.
type findings struct {
	testing.TB
	text syncBuffer
}

func (f *findings) Errorf(format string, args ...any) { fmt.Fprintf(&f.text, format, args...) }

// If a member did not call Config.Watch, no cluster would be watched, and only this test would notice.
func TestClustersAreWatched(t *testing.T) {
	found := &findings{TB: t}
	c := prepare(t, member.Config{})
	c.watch = rafttest.Watch(found)
	c.startAll(1)
	c.put(1, "a", "1")
	c.shutdown(1)
	stale := c.config(1)
	stale.Dir = t.TempDir()
	require.NoError(t, os.CopyFS(stale.Dir, os.DirFS(c.config(1).Dir)))

	c.start(c.config(1))
	c.put(1, "a", "2")
	c.shutdown(1)
	require.Empty(t, found.text.String())

	c.start(stale)
	require.Contains(t, found.text.String(), "rule KeepAcknowledged")
}
