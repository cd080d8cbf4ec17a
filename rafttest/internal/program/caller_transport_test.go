package program_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"slices"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func (c *caller) send(messages []*raftpb.Message) {
	for _, m := range messages {
		if c.has("sends only to known members") && !c.knows(m.To) {
			continue
		}
		if m.Type == raftpb.MsgSnap && c.has("snapshots have receipts") {
			c.running.Go(func() { c.sendSnapshot(m) })
			continue
		}
		queue := c.queues[m.To]
		if queue == nil {
			queue = make(chan *raftpb.Message, 64)
			c.queues[m.To] = queue
			c.running.Go(func() { c.stream(queue) })
		}
		if len(queue) == cap(queue) && !c.has("waits for a full queue") {
			c.report(m)
			continue
		}
		select {
		case queue <- m:
		case <-c.ctx.Done():
		}
	}
}

func (c *caller) knows(id uint64) bool {
	return c.Members[id] != "" || slices.Contains(c.conf.GetVoters(), id)
}

// report always says that a snapshot has failed, because this transport has no receipts.
func (c *caller) report(m *raftpb.Message) {
	if m.Type == raftpb.MsgSnap && !c.has("no ReportSnapshot") {
		c.node.ReportSnapshot(m.To, raft.SnapshotFailure)
	}
}

func (c *caller) stream(queue chan *raftpb.Message) {
	var conn net.Conn
	for {
		select {
		case <-c.ctx.Done():
			return
		case m := <-queue:
			conn = c.transmit(conn, m)
			if c.has("repeats messages") && m.Type != raftpb.MsgProp {
				conn = c.transmit(conn, m)
			}
			c.report(m)
		}
	}
}

// transmit returns the connection for the next message, or nil.
func (c *caller) transmit(conn net.Conn, m *raftpb.Message) net.Conn {
	if c.has("one sender for all peers") {
		c.sending <- struct{}{}
		defer func() { <-c.sending }()
	}
	if conn == nil {
		var err error
		if conn, err = c.Dial(c.ctx, fmt.Sprintf("member-%d:7000", m.To)); err != nil {
			return nil
		}
		conn = c.guard(conn)
		context.AfterFunc(c.ctx, func() { conn.Close() })
	}
	if _, err := protodelim.MarshalTo(conn, m); err != nil && !c.has("never reconnects") {
		conn.Close()
		return nil
	}
	return conn
}

func (c *caller) accept() {
	for {
		conn, err := c.Listener.Accept()
		if err != nil {
			return
		}
		if c.has("pings") {
			c.running.Go(func() { c.ping(conn) })
		}
		c.running.Go(func() {
			defer conn.Close()
			defer context.AfterFunc(c.ctx, func() { conn.Close() })()
			for in := bufio.NewReader(conn); ; {
				if _, err := in.Peek(1); err != nil {
					c.readFailed(err)
					return
				}
				if c.has("expects whole messages") && in.Buffered() <= 3 {
					return
				}
				m := &raftpb.Message{}
				if protodelim.UnmarshalFrom(in, m) != nil || c.receive(conn, m) != nil {
					return
				}
			}
		})
	}
}
