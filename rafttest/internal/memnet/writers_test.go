package memnet_test

import (
	"bytes"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestConcurrentWritesDoNotMix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := connect(t)
		p.to.Delay(time.Millisecond)
		go func() {
			var writers sync.WaitGroup
			for letter := range byte(4) {
				writers.Go(func() { _, _ = p.from.Write(bytes.Repeat([]byte{letter}, 1<<20)) }) // the receiver shows the result
			}
			writers.Wait()
			assert.NoError(t, p.from.Close())
		}()
		got, err := io.ReadAll(p.to)
		require.NoError(t, err)
		require.Equal(t, 4<<20, len(got))
		require.Equal(t, 4, len(slices.Compact(got)))
	})
}

func TestWaitingWritesEndTogether(t *testing.T) {
	for _, tt := range []struct {
		name string
		end  func(*pair) error
		want error
	}{
		{"a deadline", func(p *pair) error { return p.from.SetWriteDeadline(time.Now().Add(time.Second)) }, os.ErrDeadlineExceeded},
		{"Close", func(p *pair) error { return p.from.Close() }, net.ErrClosed},
		{"CloseWrite", func(p *pair) error { return p.from.CloseWrite() }, syscall.EPIPE},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := connect(t)
				var writers sync.WaitGroup
				for range 3 {
					writers.Go(func() {
						_, err := p.from.Write(make([]byte, 1<<20))
						assert.ErrorIs(t, err, tt.want)
					})
				}
				synctest.Wait()
				require.NoError(t, tt.end(p))
				writers.Wait()
			})
		})
	}
}

func TestOnlyASoleWriterWaits(t *testing.T) {
	for _, tt := range []struct {
		name           string
		shared, choked bool
		size           int
		want           error
	}{
		{"a large write of a sole writer", false, false, 1 << 20, os.ErrDeadlineExceeded},
		{"a large write on a shared connection", true, false, 1 << 20, nil},
		{"a write beyond every buffer", true, false, 8 << 20, os.ErrDeadlineExceeded},
		{"a choked sole writer", false, true, 1, os.ErrDeadlineExceeded},
		{"a choked shared connection", true, true, 1, syscall.ECONNRESET},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := connect(t)
				p.net.SpareMutexes = true
				write := func(size int) error {
					_, err := p.from.Write(make([]byte, size))
					return err
				}
				require.NoError(t, write(1))
				if tt.shared {
					go func() { assert.NoError(t, write(1)) }()
					synctest.Wait()
				}
				p.net.Isolate(2)
				if tt.choked {
					p.net.Choke()
				}
				require.NoError(t, p.from.SetDeadline(time.Now().Add(time.Second)))
				require.ErrorIs(t, write(tt.size), tt.want)
			})
		})
	}
}

// If each Read moved the packets that wait behind it, this test would take minutes.
func TestManyTinyWritesAreCheap(t *testing.T) {
	const writes = 250_000
	began := time.Now()
	synctest.Test(t, func(t *testing.T) {
		p := connect(t)
		for range writes {
			_, _ = p.from.Write([]byte{1}) // the receiver shows the result
		}
		require.NoError(t, p.from.Close())
		n, err := io.Copy(io.Discard, p.to)
		require.NoError(t, err)
		require.EqualValues(t, writes, n)
	})
	require.Less(t, time.Since(began), 30*time.Second)
}
