package snapshot

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog/memfs"
)

func TestSnapshotTransferGivesUpOnlyWithoutProgress(t *testing.T) {
	offering := func(offer *wire.SnapshotOffer) Dial {
		return func(context.Context, *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) {
			conn, _ := net.Pipe()
			return conn, &wire.Answer{Snapshot: offer}, nil
		}
	}
	failing := func(err error) Dial {
		return func(context.Context, *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) { return nil, nil, err }
	}
	const hour, size = time.Hour, 3 * snapshotBlock
	for name, tt := range map[string]struct {
		dial     Dial // nil: each connection breaks after 10,000 bytes
		timeout  time.Duration
		attempts int
		within   time.Duration
	}{
		"progress on each connection": {nil, hour, size/10_000 + 1, time.Second},
		"no connection":               {failing(io.EOF), hour, fetchAttempts, 3 * time.Second},
		"refused":                     {failing(wire.ErrRefused), hour, 1, 0},
		"no offer":                    {offering(nil), hour, fetchAttempts, 3 * time.Second},
		"another part":                {offering(&wire.SnapshotOffer{Offset: 5, Size: 5}), hour, fetchAttempts, 3 * time.Second},
		"a silent sender":             {offering(&wire.SnapshotOffer{Size: 5}), hour, fetchAttempts, time.Minute},
		"stopped during a pause":      {failing(io.EOF), firstPause / 2, 1, firstPause / 2},
		"stopped during a read":       {offering(&wire.SnapshotOffer{Size: 5}), time.Second, 1, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source, d := DirAt(memfs.New(), "source", 7), DirAt(memfs.New(), "snapshots", 7)
				wanted := savedIn(t, source, base.SnapshotInfo{Index: 9, Term: 3})
				dial, attempts, began := tt.dial, 0, time.Now()
				if dial == nil {
					dial, _ = serveSnapshots(t, source, 10_000)
				}
				ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
				defer cancel()
				_, err := d.Fetch(ctx, wanted, 1, func(ctx context.Context, req *wire.SnapshotRequest) (net.Conn, *wire.Answer, error) {
					attempts++
					return dial(ctx, req)
				}, slog.New(slog.DiscardHandler))
				require.Equal(t, tt.dial == nil, err == nil, err)
				assert.NotErrorIs(t, err, base.ErrSnapshotCorrupt)
				assert.Equal(t, tt.attempts, attempts)
				assert.LessOrEqual(t, time.Since(began), tt.within)
			})
		})
	}
}

// The receiver reads the offer and then nothing, so the sender gives up unless no bytes follow.
func TestSnapshotOfferBeginsWithinTheFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := DirAt(memfs.New(), "snapshots", 7)
		size := savedIn(t, d, base.SnapshotInfo{Index: 9, Term: 3}).Size
		f, err := d.Open(d.Name(9, 3))
		require.NoError(t, err)
		r, err := newSnapshotReader(f)
		require.NoError(t, err)
		for asked, offered := range map[int64]int64{-1: 0, 100: 100, size: size, size + 1: 0} {
			client, server := net.Pipe()
			served := make(chan error)
			go func() {
				served <- d.Serve(server, &wire.SnapshotRequest{Index: 9, Term: 3, Source: r.header.Source, Offset: asked}, false)
			}()
			var answer wire.Answer
			require.NoError(t, wire.ReadGreeting(client, &answer))
			assert.Equal(t, &wire.SnapshotOffer{Offset: offered, Size: size}, answer.Snapshot)
			assert.Equal(t, offered == size, <-served == nil)
		}
	})
}
