package host

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLogQueueIsBoundedAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text bytes.Buffer
		q := &logQueue{logger: slog.New(slog.NewTextHandler(&text, nil))}
		logger, blocked, began := q.queued().With("member", 1), make(chan struct{}), time.Now()
		q.add(func() { <-blocked })
		for n := range mostLogLines + 7 {
			logger.Info("line", "n", n)
		}
		assert.Equal(t, logPatience, time.Since(began))
		close(blocked)
		q.flush()
		lines := strings.Split(strings.TrimSpace(text.String()), "\n")
		assert.Len(t, lines, mostLogLines+1)
		assert.Contains(t, lines[1234], "member=1 n=1234")
		assert.Contains(t, lines[mostLogLines], "lines=7")
	})
}
