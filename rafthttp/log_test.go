package rafthttp

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/raftpb"
)

// slowHandler takes an hour for each line, once slow is set.
type slowHandler struct {
	slow atomic.Bool
	// begun and written count the lines about dropped proposals.
	begun, written atomic.Int64
}

func (h *slowHandler) Enabled(context.Context, slog.Level) bool { return true }
func (h *slowHandler) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h *slowHandler) WithGroup(string) slog.Handler            { return h }

func (h *slowHandler) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "dropped forwarded") {
		h.begun.Add(1)
		defer h.written.Add(1)
	}
	if h.slow.Load() {
		time.Sleep(time.Hour)
	}
	return nil
}

func TestCallsDoNotWaitForTheLogger(t *testing.T) {
	for name, prepare := range map[string]func(a, b *member){
		"the queue is full":   func(a, _ *member) { stallBulk(a) },
		"the peer is down":    func(_, b *member) { b.stop(); wait(time.Minute) },
		"the peer is unknown": func(a, _ *member) { a.RemovePeer(2) },
	} {
		t.Run(name, func(t *testing.T) {
			logger := &slowHandler{}
			pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
				prepare(a, b)
				logger.slow.Store(true)
				began := time.Now()
				a.Send(burstOf(raftpb.MsgProp, 100))
				a.SendSnapshot(burstOf(raftpb.MsgProp, 1)[0], nil, 0)
				a.SendSnapshot(snapshotOf(5), nil, 0)
				a.Stats()
				a.RemovePeer(3)
				assert.Zero(t, time.Since(began))

				a.stop()
				assert.EqualValues(t, 1, logger.written.Load(), "the warning is not lost")
			}, slowReceiver, func(cfg *Config, _ *fakeRaft) {
				cfg.QueueBytes = 10 * smallProposal
				cfg.Logger = slog.New(logger)
			})
		})
	}
}

func TestBlockedLoggerCollectsNoGoroutines(t *testing.T) {
	logger := &slowHandler{}
	pipePair(t, func(t *testing.T, _ *pipeNet, a, _ *member) {
		a.RemovePeer(2)
		logger.slow.Store(true)
		sendAfter := func(pause time.Duration) {
			wait(pause)
			a.Send(burstOf(raftpb.MsgProp, 1))
			wait(time.Second)
		}
		for range 5 {
			sendAfter(logInterval)
		}
		assert.EqualValues(t, 1, logger.begun.Load())
		sendAfter(time.Hour)
		assert.EqualValues(t, 2, logger.begun.Load(), "the logger has returned")
	}, func(cfg *Config, _ *fakeRaft) { cfg.Logger = slog.New(logger) })
}
