package logqueue

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/race"
)

func TestQueueIsBoundedAndKeepsTheOrder(t *testing.T) {
	race.Bubble(t, func(t *testing.T) {
		var text bytes.Buffer
		q := New(slog.New(slog.NewTextHandler(&text, nil)), time.Millisecond)
		logger, blocked, began := q.Logger().With("member", 1), make(chan struct{}), time.Now()
		q.add(func() { <-blocked })
		for n := range mostLines + 7 {
			logger.Info("line", "n", n)
		}
		assert.Equal(t, time.Millisecond, time.Since(began))
		q.Flush()
		assert.Equal(t, time.Millisecond+flushPatience, time.Since(began))
		close(blocked)
		q.Flush()
		lines := strings.Split(strings.TrimSpace(text.String()), "\n")
		assert.Len(t, lines, mostLines+1)
		assert.Contains(t, lines[1234], "member=1 n=1234")
		assert.Contains(t, lines[mostLines], "lines=7")
	})
}
