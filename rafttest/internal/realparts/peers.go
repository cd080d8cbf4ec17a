package realparts

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

const (
	queueLength = 256
	sendTimeout = 5 * time.Second
	// A packet takes no further messages once it has fullPacket bytes.
	fullPacket = 1 << 20
	// maxPacket must exceed the largest snapshot, and the largest message plus fullPacket.
	maxPacket = 256 << 20
)

// Transport carries packets between members.
type Transport interface {
	// Serve passes incoming packets to receive. It returns nil after Close.
	Serve(l net.Listener, receive Receiver) error
	// Send delivers a packet at most once. It returns nil if the receiver has accepted it.
	Send(ctx context.Context, address string, packet []byte) error
	Close() error
}

// Receiver handles an incoming packet.
type Receiver func(ctx context.Context, packet []byte) error

// Dialer connects to a member.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// peers connects a Node with a Transport. A packet has the sender's address, followed by messages.
// With that address, a member can answer a leader that joined while the member was down.
type peers struct {
	address   string
	node      *raft.Node
	transport Transport
	addresses sync.Map // from id to address
	senders   sync.WaitGroup
	// Only the loop uses queues.
	queues map[uint64]chan *raftpb.Message
}

// send never waits for the network. Its goroutines end with ctx.
func (p *peers) send(ctx context.Context, m *raftpb.Message) {
	if m.Type == raftpb.MsgSnap {
		p.senders.Go(func() { p.sendSnapshot(ctx, m) })
		return
	}
	queue, ok := p.queues[m.To]
	if !ok {
		queue = make(chan *raftpb.Message, queueLength)
		p.queues[m.To] = queue
		p.senders.Go(func() { p.drain(ctx, queue) })
	}
	select {
	case queue <- m:
	default:
		p.node.ReportUnreachable(m.To)
	}
}

func (p *peers) sendSnapshot(ctx context.Context, m *raftpb.Message) {
	status := raft.SnapshotFinish
	if err := p.deliver(ctx, m.To, []*raftpb.Message{m}); err != nil {
		status = raft.SnapshotFailure
	}
	p.node.ReportSnapshot(m.To, status)
}

// drain drops a packet after an error. It may have arrived, and a proposal must not arrive twice.
func (p *peers) drain(ctx context.Context, queue <-chan *raftpb.Message) {
	for {
		select {
		case <-ctx.Done():
			return
		case first := <-queue:
			if err := p.deliver(ctx, first.To, gather(first, queue)); err != nil {
				p.node.ReportUnreachable(first.To)
			}
		}
	}
}

// gather takes the messages for one packet.
func gather(first *raftpb.Message, queue <-chan *raftpb.Message) []*raftpb.Message {
	messages := []*raftpb.Message{first}
	for size := raftpb.MessageSize(first); size < fullPacket && len(queue) > 0; {
		m := <-queue
		messages = append(messages, m)
		size += raftpb.MessageSize(m)
	}
	return messages
}

func (p *peers) deliver(ctx context.Context, to uint64, messages []*raftpb.Message) error {
	address, ok := p.addresses.Load(to)
	if !ok {
		return fmt.Errorf("the address of member %d is unknown", to)
	}
	var packet bytes.Buffer
	if _, err := protodelim.MarshalTo(&packet, wrapperspb.String(p.address)); err != nil {
		return err
	}
	for _, m := range messages {
		if _, err := protodelim.MarshalTo(&packet, m); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return p.transport.Send(ctx, address.(string), packet.Bytes())
}

func (p *peers) receive(ctx context.Context, packet []byte) error {
	r := bytes.NewReader(packet)
	decoder := protodelim.UnmarshalOptions{MaxSize: int64(len(packet))}
	var sender wrapperspb.StringValue
	if err := decoder.UnmarshalFrom(r, &sender); err != nil {
		return err
	}
	for r.Len() > 0 {
		m := &raftpb.Message{}
		if err := decoder.UnmarshalFrom(r, m); err != nil {
			return err
		}
		// Other types may have been forwarded, so their From need not be the sender.
		switch m.Type {
		case raftpb.MsgHeartbeat, raftpb.MsgPreVote, raftpb.MsgVote:
			p.addresses.LoadOrStore(m.From, sender.Value)
		}
		if err := p.node.Step(ctx, m); err != nil {
			return err
		}
	}
	return nil
}
