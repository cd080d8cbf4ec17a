package kernel

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/runner"
)

// poolWith returns a pool with two places, in which a fetch of each of these members waits.
func poolWith(runners ...*runner.Runner) (p *fetchPool, fetches []*EntryFetch) {
	p = &fetchPool{places: 2}
	for _, r := range runners {
		f := &EntryFetch{runner: r}
		p.add(f)
		fetches = append(fetches, f)
	}
	return p, fetches
}

func TestFetchPoolLimitsReads(t *testing.T) {
	p, fetches := poolWith(&runner.Runner{}, &runner.Runner{}, &runner.Runner{})
	require.Same(t, fetches[0], p.take())
	require.Same(t, fetches[1], p.take())
	require.Nil(t, p.take())
	p.finished(fetches[1], 0)
	require.Same(t, fetches[2], p.take())
}

func TestFetchPoolGivesAMemberOnePlace(t *testing.T) {
	slow := &runner.Runner{}
	p, fetches := poolWith(slow, slow, slow, &runner.Runner{}, &runner.Runner{})
	require.Same(t, fetches[0], p.take())
	require.Same(t, fetches[3], p.take())
	p.finished(fetches[0], 0)
	require.Same(t, fetches[1], p.take(), "it has kept its turn")
	p.finished(fetches[3], 0)
	require.Same(t, fetches[4], p.take())
}

func TestFetchPoolLimitsWaitingResults(t *testing.T) {
	p, fetches := poolWith(&runner.Runner{}, &runner.Runner{}, &runner.Runner{})
	p.finished(p.take(), mostFetchedBytes-1)
	p.finished(p.take(), 1)
	require.Nil(t, p.take())
	p.delivered(1)
	require.Same(t, fetches[2], p.take())
}

func TestFetchPoolSkipsEndedMembers(t *testing.T) {
	p, fetches := poolWith(&runner.Runner{}, &runner.Runner{})
	fetches[0].runner.Stop(base.ErrClosed)
	require.Same(t, fetches[1], p.take())
	require.Empty(t, p.waiting)
}
