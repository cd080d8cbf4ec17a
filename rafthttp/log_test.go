package rafthttp

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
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

// Each fault lasts for a quarter of an hour.
func TestLastingFaultsLogLittle(t *testing.T) {
	tier.Slow(t)
	// cutsWhile breaks each connection soon after its handshake.
	cutsWhile := func(fault *atomic.Bool) option {
		return withConns(func(c net.Conn) net.Conn {
			if c != nil && fault.Load() {
				return &cutConn{Conn: c, reads: 1}
			}
			return c
		})
	}
	for name, tt := range map[string]struct {
		begin func(a, b *member, cuts *atomic.Bool)
		send  *raftpb.Message // once a second
		want  string
	}{
		"the peer is down": {func(_, b *member, _ *atomic.Bool) { b.stop() }, burstOf(raftpb.MsgProp, 1)[0], "dropped forwarded"},
		"the peer refuses": {func(_, b *member, _ *atomic.Bool) { b.RemovePeer(1) }, heartbeat(1), "refused a peer"},
		"snapshots fail":   {func(*member, *member, *atomic.Bool) {}, snapshotWithData(3, 5001), "sending a snapshot failed"},
		"connections break": {func(a, b *member, cuts *atomic.Bool) {
			cuts.Store(true)
			a.RemovePeer(2)
			require.NoError(t, a.AddPeer(2, b.url))
		}, heartbeat(1), "no connection to peer"},
	} {
		t.Run(name, func(t *testing.T) {
			var cuts atomic.Bool
			log := &allLines{}
			pipePair(t, func(t *testing.T, _ *pipeNet, a, b *member) {
				tt.begin(a, b, &cuts)
				for range 900 {
					a.Send([]*raftpb.Message{tt.send})
					wait(time.Second)
				}
				assert.Contains(t, log.String(), tt.want)
				assert.Less(t, strings.Count(log.String(), "\n"), 60, log.String())

				if before := strings.Count(log.String(), "connected to peer"); cuts.Swap(false) {
					wait(2 * time.Minute)
					assert.Equal(t, before+4, strings.Count(log.String(), "connected to peer"), "the end of the fault, on all streams")
				}
			}, maxSnapData(5000), cutsWhile(&cuts), func(cfg *Config, _ *fakeRaft) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)) })
		})
	}
}

type allLines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *allLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *allLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestNewFaultIsLoggedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := &allLines{}
		log := limitedLog{log: slog.New(slog.NewTextHandler(lines, nil)), lines: map[string]line{}}
		for range 3600 {
			log.logByKey(slog.LevelWarn, "key", "first fault")
			time.Sleep(time.Second)
		}
		assert.Equal(t, 9, strings.Count(lines.String(), "first fault"))
		time.Sleep(quietInterval)
		log.logByKey(slog.LevelWarn, "key", "second fault")
		assert.Contains(t, lines.String(), "second fault")
	})
}
