package memnet_test

import (
	"io"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest/internal/memnet"
)

func (p *pair) write(t *testing.T, text string) {
	_, err := io.WriteString(p.from, text)
	require.NoError(t, err)
}

func TestKernelEndsASilentConnection(t *testing.T) {
	const retransmits = 924600 * time.Millisecond
	for _, tt := range []struct {
		name          string
		before, after func(*testing.T, *pair)
		want          time.Duration
	}{
		{name: "idle", want: 150 * time.Second},
		{name: "the bytes have arrived", before: func(t *testing.T, p *pair) { p.write(t, "a") }, want: 150 * time.Second},
		{name: "the peer closes", after: func(_ *testing.T, p *pair) { p.to.Close() }, want: 150 * time.Second},
		{name: "the peer restarts", want: 150 * time.Second, after: func(_ *testing.T, p *pair) {
			p.two.Kill(true)
			p.net.Spawn(2)
		}},
		{name: "bytes are under way", want: retransmits, before: func(t *testing.T, p *pair) {
			p.to.Delay(time.Second)
			p.write(t, "a")
		}},
		{name: "the first later write counts", want: time.Minute + retransmits, after: func(t *testing.T, p *pair) {
			for range 2 {
				time.Sleep(time.Minute)
				p.write(t, "a")
			}
		}},
		{name: "a user timeout", want: 3 * time.Second, after: func(t *testing.T, p *pair) {
			require.NoError(t, p.from.SetUserTimeout(2*time.Second))
			time.AfterFunc(time.Second, func() { p.write(t, "a") })
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, began := connect(t), time.Now()
				if tt.before != nil {
					tt.before(t, p)
				}
				require.Equal(t, 1, p.net.Silence(1))
				if tt.after != nil {
					tt.after(t, p)
				}
				_, err := p.from.Read(make([]byte, 1))
				require.ErrorIs(t, err, syscall.ETIMEDOUT)
				require.Equal(t, tt.want, time.Since(began))

				_, err = p.from.Read(make([]byte, 1))
				require.Equal(t, io.EOF, err)
				_, err = p.from.Write([]byte("a"))
				require.ErrorIs(t, err, syscall.EPIPE)
				_, stalls := p.net.LargestStall(0)
				require.False(t, stalls)
			})
		})
	}
}

func TestSilenceAtAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, writes := connect(t), 0
		p.net.SilenceAt(func(memnet.Write) bool {
			writes++
			return writes >= 2
		})
		p.write(t, "a")
		p.write(t, "b")

		require.NoError(t, p.from.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := p.from.Write(make([]byte, 5<<20))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, 4<<20-2, n)
		stall, _ := p.net.LargestStall(time.Second)
		require.Equal(t, memnet.Stall{From: 1, To: 2, Dialed: true, Lasted: time.Second, Unread: 4 << 20}, stall)

		require.NoError(t, p.from.Close())
		require.NoError(t, p.to.SetReadDeadline(time.Now().Add(time.Minute)))
		got, err := io.ReadAll(p.to)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the end does not arrive")
		require.Equal(t, "a", string(got))

		from, err := p.one.Dial(t.Context(), "two")
		require.NoError(t, err)
		_, err = io.WriteString(from, "c")
		require.NoError(t, err)
		p.net.Heal()
		require.NoError(t, from.Close())
		to, err := p.two.Accept()
		require.NoError(t, err)
		got, err = io.ReadAll(to)
		require.NoError(t, err)
		require.Equal(t, "c", string(got))

		require.NoError(t, p.to.SetReadDeadline(time.Time{}))
		_, err = p.to.Read(make([]byte, 1))
		require.ErrorIs(t, err, syscall.ECONNRESET, "Heal breaks the silent connection")
	})
}
