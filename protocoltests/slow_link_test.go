package protocoltests

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

const (
	linkEntry   = 100
	linkWindow  = 4 * linkEntry
	linkEntries = 12
)

// slowLink holds the appends from member 1 to member 3, in order. All other messages arrive at once.
type slowLink struct {
	*cluster
	queue []*raftpb.Message
	// most is the most bytes of commands that have waited. crossed counts those that have arrived.
	most, crossed int
}

// newSlowLink returns a link whose follower has just returned, and whose window is full.
func newSlowLink(t *testing.T) *slowLink {
	l := &slowLink{cluster: newCluster(t, 3, func(c *raft.Config) { c.MaxSizePerMsg, c.MaxInflightBytes = linkEntry, linkWindow })}
	l.elect(1)
	l.isolate(3)
	l.members[1].ReportUnreachable(3)
	for range linkEntries {
		require.NoError(t, l.members[1].Propose(make([]byte, linkEntry)))
	}
	l.settle()
	l.cut = func(m *raftpb.Message) bool {
		waits := m.To == 3 && m.Type == raftpb.MsgApp
		if waits {
			l.queue = append(l.queue, m)
			l.most = max(l.most, commandBytes(l.queue...))
		}
		return waits
	}
	l.tick(1)
	for commandBytes(l.queue...) < linkWindow {
		l.pass()
	}
	return l
}

func commandBytes(msgs ...*raftpb.Message) (n int) {
	for _, m := range msgs {
		for _, e := range m.Entries {
			n += len(e.Data)
		}
	}
	return n
}

// pass delivers the oldest append.
func (l *slowLink) pass() {
	m := l.queue[0]
	l.queue = l.queue[1:]
	l.crossed += commandBytes(m)
	require.NoError(l.t, l.members[3].Step(m))
	l.settle()
}

func (l *slowLink) drain() {
	for len(l.queue) > 0 {
		l.pass()
	}
}

// A transport may report an outage late, or report the failure of another connection than that of the appends.
func TestLimitsInflightAfterReportWithoutLoss(t *testing.T) {
	for every := 1; every <= 6; every++ {
		t.Run(fmt.Sprint("a report for every ", every, " appends"), func(t *testing.T) {
			l := newSlowLink(t)
			for i := 0; len(l.queue) > 0; i++ {
				if i%every == 0 && len(l.members[3].log) < linkEntries {
					l.members[1].ReportUnreachable(3)
				}
				if i%3 == 0 {
					l.tick(1)
				}
				l.pass()
			}
			require.Len(t, l.members[3].log, linkEntries)
			require.Equal(t, linkWindow, l.most)
			require.Equal(t, linkEntries*linkEntry, l.crossed, "no entry is sent twice")
		})
	}
}

func TestLimitsInflightAfterReportOfLoss(t *testing.T) {
	for name, lose := range map[string]func(queue []*raftpb.Message) []*raftpb.Message{
		"all appends":      func([]*raftpb.Message) []*raftpb.Message { return nil },
		"the first append": func(q []*raftpb.Message) []*raftpb.Message { return q[1:] },
		"the last append":  func(q []*raftpb.Message) []*raftpb.Message { return q[:len(q)-1] },
	} {
		t.Run(name, func(t *testing.T) {
			l := newSlowLink(t)
			l.queue = lose(l.queue)
			l.members[1].ReportUnreachable(3)
			l.tick(1)
			l.drain()
			require.Len(t, l.members[3].log, linkEntries, "one heartbeat is enough")
			require.Equal(t, linkWindow, l.most)
		})
	}
}

// On a link that loses many messages, the probe may be lost too.
func TestLimitsRejectionAfterReportNeedsNoProbe(t *testing.T) {
	for lost := range linkWindow/linkEntry - 1 {
		t.Run(fmt.Sprint("append ", lost, " is lost"), func(t *testing.T) {
			l := newSlowLink(t)
			l.queue = slices.Delete(l.queue, lost, lost+1)
			l.members[1].ReportUnreachable(3)
			sent := len(l.queue)
			l.tick(1)
			l.queue = l.queue[:sent]
			l.drain()
			require.Len(t, l.members[3].log, linkEntries)
			require.Equal(t, linkWindow, l.most)
		})
	}
}
