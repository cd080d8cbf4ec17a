package transport

import (
	"context"
	"errors"
)

// The peer of wire.LaneProbe connects only for a survey, and closes the connection afterwards, because a program may
// limit its connections. No Raft message takes this lane, so the loss of its frames is no event.

var errUnused = errors.New("the connection is no longer needed")

// runProbes takes the place of run.
//
// If large packets get lost, a handshake of TLS times out. A new connection may also fail for a cause that spares the
// open ones, such as an expired certificate. Then only the bulk lane can show that such packets arrive.
func (p *peer) runProbes(ctx context.Context, bulk *peer) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.wake:
		}
		conn, err := p.connect(ctx)
		p.connector.stop()
		if err == nil {
			err = p.use(ctx, conn)
		}
		p.logger.Debug("the connection for probes has ended", "err", err)
		if errors.Is(err, errUnused) {
			continue // a frame that has come since gets a new connection
		}
		select {
		case <-p.wake: // for the frames that are taken next
		default:
		}
		if waiting, _ := p.take(); len(waiting) > 0 && conn == nil && !isTimeout(err) {
			bulk.send(waiting)
		}
	}
}

// giveUpIfUnused ends direct writes, and returns true, if no frame has come since the connection had taken so many bytes.
func (p *peer) giveUpIfUnused(written uint64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.written.Load() != written || len(p.buf) > 0 || p.sending {
		return false
	}
	p.socket, p.records = nil, nil
	return true
}
