package program_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// This file has the caller's ways to notice a silent connection.

const answerTimeout = 2 * time.Second

// The transport's own messages have no receiver, and one of these as their Context.
const (
	helloSignal  = "hello"
	redialSignal = "redial"
)

func signal(conn net.Conn, name string) error {
	_, err := protodelim.MarshalTo(conn, &raftpb.Message{Context: []byte(name)})
	return err
}

func awaitByte(conn net.Conn) error {
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}

// deadlineConn limits the time of each write.
type deadlineConn struct{ net.Conn }

func (c deadlineConn) Write(b []byte) (int, error) {
	if err := c.SetWriteDeadline(time.Now().Add(answerTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}

// guard prepares a dialed connection. Any error shows in its next write.
func (c *caller) guard(conn net.Conn) net.Conn {
	switch {
	case c.has("no timeout"):
	case c.has("only a write deadline"):
		return deadlineConn{conn}
	case c.has("pings"):
		c.running.Go(func() {
			defer conn.Close()
			for conn.SetReadDeadline(time.Now().Add(answerTimeout)) == nil && awaitByte(conn) == nil {
			}
		})
	case c.has("redials every five minutes"):
		_ = conn.SetWriteDeadline(time.Now().Add(5 * time.Minute))
	case c.has("relies on keep-alive probes"):
		c.dialed.Store(conn, nil)
	default:
		if tcp, ok := conn.(interface{ SetUserTimeout(time.Duration) error }); ok {
			_ = tcp.SetUserTimeout(answerTimeout)
		}
	}
	return conn
}

// ping writes to an accepted connection until that fails.
func (c *caller) ping(conn net.Conn) {
	for range time.Tick(answerTimeout / 4) {
		if _, err := conn.Write([]byte{0}); err != nil {
			return
		}
	}
}

// receive handles a message from an accepted connection.
func (c *caller) receive(conn net.Conn, m *raftpb.Message) (err error) {
	switch {
	case m.To == raft.None && string(m.Context) == redialSignal:
		for conn := range c.dialed.Range {
			conn.(net.Conn).Close()
		}
		return nil
	case m.To != raft.None:
		err = c.node.Step(c.ctx, m)
	}
	if err == nil && c.has("snapshots have receipts") && (m.To == raft.None || m.Type == raftpb.MsgSnap) {
		_, err = conn.Write([]byte{0})
	}
	return err
}

// readFailed asks all peers for new connections if keep-alive probes have ended one, on which this member only reads.
func (c *caller) readFailed(err error) {
	if !c.has("relies on keep-alive probes") || !errors.Is(err, syscall.ETIMEDOUT) {
		return
	}
	for _, address := range c.Members {
		if conn, err := c.Dial(c.ctx, address); err == nil {
			_ = signal(conn, redialSignal) // a peer that is down redials anyway
			conn.Close()
		}
	}
}

// sendSnapshot uses a connection of its own, which begins with a handshake.
func (c *caller) sendSnapshot(m *raftpb.Message) {
	status := raft.SnapshotFailure
	defer func() { c.node.ReportSnapshot(m.To, status) }()
	conn, err := c.Dial(c.ctx, fmt.Sprintf("member-%d:7000", m.To))
	if err != nil {
		return
	}
	defer conn.Close()
	defer context.AfterFunc(c.ctx, func() { conn.Close() })()
	if conn.SetDeadline(time.Now().Add(answerTimeout)) != nil || signal(conn, helloSignal) != nil || awaitByte(conn) != nil {
		return
	}
	if c.has("waits for a receipt for ever") {
		_ = conn.SetDeadline(time.Time{})
	}
	if _, err := protodelim.MarshalTo(conn, m); err == nil && awaitByte(conn) == nil {
		status = raft.SnapshotFinish
	}
}
