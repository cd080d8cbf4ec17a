package logqueue_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/logqueue"
)

// reader is a fake destination of the log. A test can make its writes block or fail.
type reader struct {
	mu      sync.Mutex
	lines   []string
	stalled chan struct{} // Write blocks until this channel is closed
	gone    bool
}

func (r *reader) Write(line []byte) (int, error) {
	<-r.stalled
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.gone {
		return 0, errors.New("broken pipe")
	}
	r.lines = append(r.lines, string(line))
	return len(line), nil
}

func notice(lines uint64) []byte { return fmt.Appendf(nil, "%d dropped", lines) }

func TestWriterNeverBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{stalled: make(chan struct{})}
		q := logqueue.New(r, notice)
		for i := range 5000 {
			must.Do(fmt.Fprint(q, i))
		}
		dropped := q.Dropped()
		require.Greater(t, dropped, uint64(5000-4096-2))
		start := time.Now()
		q.Flush(time.Second)
		require.Equal(t, time.Second, time.Since(start), "Flush waits for the whole time, because the reader is stalled")

		close(r.stalled)
		q.Close(time.Second)
		require.Equal(t, time.Second, time.Since(start), "Close does not wait, because the reader continues")
		require.Equal(t, "0", r.lines[0])
		require.Equal(t, fmt.Sprint(dropped, " dropped"), r.lines[1])
		require.Equal(t, "1", r.lines[2])
		require.Len(t, r.lines, 5000-int(dropped)+1, "the number of dropped lines is reported once")
		must.Do(fmt.Fprint(q, "late"))
		require.Equal(t, dropped+1, q.Dropped())
	})
}

func TestLongLinesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{stalled: make(chan struct{})}
		q := logqueue.New(r, notice)
		long := strings.Repeat("x", 100<<10)
		for range 100 {
			_, _ = fmt.Fprint(q, long)
		}
		require.GreaterOrEqual(t, q.Dropped(), uint64(89))
		close(r.stalled)
		q.Close(time.Second)
	})
}

func TestDroppedLinesAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{stalled: make(chan struct{}), gone: true}
		close(r.stalled)
		q := logqueue.New(r, notice)
		for range 3 {
			must.Do(fmt.Fprint(q, "line"))
		}
		q.Close(time.Second)
		require.Equal(t, uint64(3), q.Dropped())
	})
}
