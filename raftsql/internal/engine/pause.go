package engine

import (
	"context"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

// PauseReading lets a reader of the log wait if it has caught up. A checkpoint ends the pause, because the log is cut
// after one, and keeps nothing for its readers.
func (e *Engine) PauseReading(ctx context.Context, read replica.Token, most time.Duration) {
	checkpoint := e.machine.nextCheckpoint()
	if read == e.Seen() {
		notify.ReceiveWithin(ctx, checkpoint, most)
	}
}

func (m *Machine) nextCheckpoint() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.checkpointBegins == nil {
		m.checkpointBegins = make(chan struct{})
	}
	return m.checkpointBegins
}

func (m *Machine) announceCheckpoint() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.checkpointBegins != nil {
		close(m.checkpointBegins)
		m.checkpointBegins = nil
	}
}
