package snapshot

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/notify"
)

// Pacer limits the bytes per second of all writers that share it. A nil pacer has no limit.
type Pacer struct {
	ctx  context.Context // stops a wait when it ends
	rate int64

	mu sync.Mutex
	// next is the time from which more bytes are allowed.
	next    time.Time
	waiting int
}

const (
	// MinRate is high enough that a receiver can tell a slow sender from a dead one.
	MinRate = 1 << 20
	// pieceInterval is roughly how long a writer waits between two pieces, however many writers
	// share the pacer.
	pieceInterval = 250 * time.Millisecond
	minPiece      = 256 // bytes
)

// piece returns how many bytes a writer should write next, up to `most`. The piece is smaller if the
// rate is low or other writers wait. With large pieces, the other writers would pause so long that
// their receivers time out.
func (p *Pacer) piece(most int) int {
	if p == nil {
		return most
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return min(most, max(minPiece, int(float64(p.rate)*pieceInterval.Seconds())/(p.waiting+1)))
}

// NewPacer returns a pacer for this many bytes per second, or nil for 0.
func NewPacer(ctx context.Context, rate int64) *Pacer {
	if rate == 0 {
		return nil
	}
	return &Pacer{ctx: ctx, rate: rate}
}

// wait waits until n more bytes may be written. It returns an error if the pacer's context ends or
// the given channel is closed before that.
func (p *Pacer) wait(n int, ended <-chan struct{}) error {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	now := time.Now()
	if p.next.Before(now) {
		p.next = now
	}
	p.next = p.next.Add(time.Duration(float64(n) / float64(p.rate) * float64(time.Second)))
	pause := p.next.Sub(now)
	p.waiting++
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.waiting--
	}()
	select {
	case <-p.ctx.Done():
		return p.ctx.Err()
	case <-ended:
		return base.ErrClosed
	case <-time.After(pause):
		return nil
	}
}

// pacedWriter writes no faster than its pacer allows. Its writes fail once `ended` is closed.
type pacedWriter struct {
	io.Writer
	pacer *Pacer
	ended <-chan struct{}
}

func (w pacedWriter) Write(p []byte) (int, error) {
	if notify.IsClosed(w.ended) {
		return 0, base.ErrClosed
	}
	if err := w.pacer.wait(len(p), w.ended); err != nil {
		return 0, err
	}
	return w.Writer.Write(p)
}
