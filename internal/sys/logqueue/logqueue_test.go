package logqueue

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestQueueIsBoundedAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var text bytes.Buffer
		q := New(slog.New(slog.NewTextHandler(&text, nil)), time.Millisecond)
		logger, blocked, began := q.Logger().With("member", 1), make(chan struct{}), time.Now()
		q.add(func() error {
			<-blocked
			return nil
		})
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
		assert.EqualValues(t, 7, q.Lost())
	})
}

func TestWriterNeverWaitsAndCountsFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, began := New(slog.New(slog.DiscardHandler), 0), time.Now()
		reader, pipe := io.Pipe()
		line := []byte("a")
		for range 3 {
			_, err := q.Writer(pipe).Write(line)
			assert.NoError(t, err)
			line[0]++ // a handler reuses its buffer
		}
		assert.Zero(t, time.Since(began))
		text, err := io.ReadAll(io.LimitReader(reader, 2))
		assert.NoError(t, errors.Join(err, reader.Close()))
		assert.Equal(t, "ab", string(text))
		q.Flush()
		assert.EqualValues(t, 1, q.Lost())
	})
}
