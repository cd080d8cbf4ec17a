package nodesim

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftpb"
)

// network delivers the messages of each link in their order.
type network struct {
	queues map[link]chan packet

	mu     sync.Mutex
	random *rand.Rand
	down   map[link]bool
	// delay is added to the latency of all links.
	delay time.Duration
}

type link struct{ from, to uint64 }

type packet struct {
	message *raftpb.Message
	due     time.Time
}

func newNetwork(ctx context.Context, random *rand.Rand, members []*member) *network {
	n := &network{queues: map[link]chan packet{}, random: random, down: map[link]bool{}}
	for _, from := range members {
		for _, to := range members {
			queue := make(chan packet, 1024)
			n.queues[link{from: from.id, to: to.id}] = queue
			go carry(ctx, queue, to)
		}
	}
	return n
}

func carry(ctx context.Context, queue <-chan packet, to *member) {
	for {
		select {
		case <-ctx.Done():
			return
		case next := <-queue:
			_ = notify.Sleep(ctx, time.Until(next.due))
			if p := to.awake(); p != nil {
				_ = p.node.Step(p.ctx, next.message) // fails only in a crash
			}
		}
	}
}

// send reports whether the message is on its way. No message arrives in the instant of its sending.
func (n *network) send(from uint64, m *raftpb.Message) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := link{from: from, to: m.To}
	if n.down[l] {
		return false
	}
	latency := n.delay + maxLatency - upTo(n.random, maxLatency)
	select {
	case n.queues[l] <- packet{message: m, due: time.Now().Add(latency)}:
		return true
	default:
		return false
	}
}

// cutOnly cuts the links for which isDown is true, and restores the others.
func (n *network) cutOnly(isDown func(link) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for l := range n.queues {
		n.down[l] = isDown(l)
	}
}

func (n *network) setDelay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}
