package member

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"github.com/raft/raft/raftexample/raftnode"
)

// Time limits for a shutdown.
const (
	handoverWait = 3 * time.Second
	// refusalWait limits the time for sending errors to the requests that are still unfinished
	// after Config.DrainTimeout.
	refusalWait = time.Second
)

// Shutdown shuts the member down: it transfers leadership, finishes or refuses requests, and
// closes the data. It returns the result of Err.
func (m *Member) Shutdown() error { return m.end(true) }

// Close is like Shutdown, but does not transfer leadership. Use it if the whole cluster stops.
func (m *Member) Close() error { return m.end(false) }

func (m *Member) end(handover bool) error {
	m.stopOnce.Do(func() {
		m.handover = handover
		close(m.stopRequested)
	})
	<-m.done
	return m.err
}

// supervise waits until the member must stop, and then shuts its parts down in order.
func (m *Member) supervise() {
	defer close(m.done)
	var err error
	select {
	case <-m.stopRequested:
		m.log.Info("shutting down")
		if m.handover {
			m.handOver()
		}
	case <-m.node.Done():
		err = m.node.Err()
	case err = <-m.failed:
	}
	if errors.Is(err, raftnode.ErrRemoved) {
		err = errors.Join(err, m.markRemoved())
	}
	m.drain()
	m.transport.Stop()
	m.node.Stop()
	if err == nil {
		// The node may have failed meanwhile.
		err = m.node.Err()
	}
	m.err = errors.Join(err, m.release())
}

func (m *Member) handOver() {
	ctx, cancel := context.WithTimeout(context.Background(), handoverWait)
	defer cancel()
	if err := m.node.Handover(ctx); err != nil {
		m.log.Warn("leadership was not handed over to another member before shutdown", "err", err)
	}
}

// drain shuts the servers down. Requests get some time to finish. After that, they end with an
// error.
func (m *Member) drain() {
	cutShort := time.AfterFunc(m.cfg.DrainTimeout, func() { m.cutShort(raftnode.ErrShuttingDown) })
	defer cutShort.Stop()
	ctx, cancel := context.WithTimeout(context.Background(), m.cfg.DrainTimeout+refusalWait)
	defer cancel()
	// Shut down the server for clients first, because its last requests may still need messages
	// from peers.
	for _, server := range []*http.Server{m.clientServer, m.peerServer} {
		if err := server.Shutdown(ctx); err != nil {
			m.log.Warn("graceful shutdown failed: aborting the requests still in progress", "err", err)
		}
	}
}

func (m *Member) markRemoved() error {
	if err := m.record.update(func(me *identity) { me.Removed = true }); err != nil {
		return fmt.Errorf("cannot record this member's removal in its data directory: %w", err)
	}
	return nil
}

// release releases everything that Start has opened, even if Start has failed halfway.
func (m *Member) release() error {
	m.cutShort(raftnode.ErrShuttingDown)
	if m.stopWatchers != nil {
		m.stopWatchers()
		m.watchers.Wait()
	}
	if m.transport != nil {
		m.transport.Stop()
	}
	if m.node != nil {
		m.node.Stop()
	}
	for _, server := range []*http.Server{m.clientServer, m.peerServer} {
		if server != nil {
			if err := server.Close(); err != nil {
				m.log.Debug("failed to close an HTTP server", "err", err)
			}
		}
	}
	m.servers.Wait()
	for _, listener := range []net.Listener{m.clientListener, m.peerListener} {
		if listener != nil {
			// An error only means that a server has closed the listener already.
			_ = listener.Close()
		}
	}
	if m.peers != nil {
		m.peers.client.CloseIdleConnections()
	}
	if m.record != nil {
		m.record.close()
	}
	if m.storage == nil {
		return nil
	}
	if err := m.storage.Close(); err != nil && m.storage.Err() == nil {
		return fmt.Errorf("close storage: %w", err)
	}
	return nil
}
