package transport

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// The sender has written 1,000 bytes, and the test lets them arrive. After a minute, the receiver hangs up.
func TestOnlyAStuckConnectionIsEnded(t *testing.T) {
	for _, tt := range []struct {
		name          string
		pieces, bytes int // a piece arrives every four seconds
		reads         bool
		want          error
		after         time.Duration
	}{
		{"all has arrived", 1, 1000, true, io.EOF, time.Minute},
		{"a slow link", 15, 1, true, io.EOF, time.Minute},
		{"a receiver that is busy", 0, 0, false, io.EOF, time.Minute},
		{"nothing arrives", 0, 0, true, errStuck, 6 * time.Second},
		{"the last byte is missing", 1, 999, true, errStuck, 6 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				here, there := net.Pipe()
				in, began := &arrivals{Conn: there}, time.Now()
				go in.sendPings(t.Context(), in)
				if tt.reads {
					go func() { _, _ = io.Copy(io.Discard, in) }()
				}
				for i := range tt.pieces {
					time.AfterFunc(time.Duration(i)*4*time.Second, func() { _, _ = here.Write(make([]byte, tt.bytes)) })
				}
				time.AfterFunc(time.Minute+time.Millisecond, func() { _ = there.Close() })
				var written atomic.Uint64
				written.Store(1000)
				assert.Equal(t, tt.want, listen(here, &written))
				assert.Equal(t, tt.after, time.Since(began).Round(time.Second))
				assert.NoError(t, here.Close())
			})
		})
	}
}
