package rafthttp

import (
	"crypto/sha256"
	"errors"
	"io"
)

// receiveSnapshot serves a connection that carries one snapshot.
func (t *Transport) receiveSnapshot(in *inbound, c *conn) {
	stopPings := startPings(in, c, t)
	err := t.takeSnapshot(in, c)
	stopPings()
	if err != nil {
		in.peer.snapshots.count(func(s *SnapshotStats) { s.ReceiveFailed++ })
	} else {
		in.peer.snapshots.count(func(s *SnapshotStats) { s.Received++ })
		t.cfg.Logger.Info("received a snapshot", "peer", in.from)
	}
	if in.ctx.Err() == nil {
		t.sendVerdict(in, c, t.refuse(err, in.from, c.RemoteAddr().String()))
	}
	t.logConnectionEnd(in, err)
}

// takeSnapshot reads a snapshot, stores its body, and then passes its message to Raft.
func (t *Transport) takeSnapshot(in *inbound, c *conn) error {
	sum := sha256.New()
	h, err := readSnapshotHeader(c.in, sum)
	if err != nil {
		return snapshotCut(0, err)
	}
	if err := t.checkSnapshot(in, h); err != nil {
		return err
	}
	unwatch := t.terms.add(h.msg.Term, in.end)
	defer unwatch()
	body := newSnapshotBody(c.in, h, sum, t.cfg.MaxSnapshotSize)
	defer in.peer.snapshots.count(func(s *SnapshotStats) { s.ReceivedBytes += uint64(body.size) })
	switch {
	case in.bodyIsData:
		data, err := body.readAll()
		if err != nil {
			return err
		}
		h.msg.Snapshot.Data = data
	case h.hasBody:
		if err := t.cfg.Snapshots.ReceiveSnapshot(in.ctx, h.msg, body); err != nil {
			return sinkError(body, err)
		}
	}
	// Read the rest of the body, because the trailer must be checked even if the sink did not read
	// to the end.
	if _, err := io.Copy(io.Discard, body); err != nil {
		return err
	}
	return t.process(in, h.msg)
}

func (t *Transport) checkSnapshot(in *inbound, h snapshotHeader) error {
	if err := t.checkMessage(in, h.msg); err != nil {
		return err
	}
	if in.bodyIsData {
		return t.checkData(h)
	}
	switch size := len(h.msg.GetSnapshot().GetData()); {
	case size > t.cfg.MaxSnapshotData:
		return refusal(ReasonSnapshotTooLarge, "the snapshot's Data has %d bytes, %d is the limit (MaxSnapshotData)", size, t.cfg.MaxSnapshotData)
	case h.size > t.cfg.MaxSnapshotSize:
		return refusal(ReasonSnapshotTooLarge,
			"a snapshot body of %d bytes is announced, but the limit is %d (MaxSnapshotSize)", h.size, t.cfg.MaxSnapshotSize)
	case h.hasBody && t.cfg.Snapshots == nil:
		return refusal(ReasonSnapshotSink, "this member has no sink to store the snapshot's body: Config.Snapshots is not set")
	}
	return nil
}

// checkData checks the header of a snapshot that sends Snapshot.Data as its body.
func (t *Transport) checkData(h snapshotHeader) error {
	switch {
	case h.msg.Snapshot == nil || len(h.msg.Snapshot.Data) > 0 || !h.hasBody || h.size < 0:
		return refusal(ReasonGarbage, "invalid snapshot header: if Snapshot.Data is streamed separately, "+
			"the header must declare its size, and the message must hold a snapshot without Data")
	case h.size > int64(t.cfg.MaxSnapshotData):
		return refusal(ReasonSnapshotTooLarge, "the snapshot's Data has %d bytes, %d is the limit (MaxSnapshotData)", h.size, t.cfg.MaxSnapshotData)
	}
	return nil
}

// sinkError returns the refusal for a sink that failed with err. If reading the body already caused
// a refusal, it returns that one.
func sinkError(body *snapshotBody, err error) error {
	if refused, ok := errors.AsType[*RefusedError](body.err); ok {
		return refused
	}
	return refusal(ReasonSnapshotSink, "storing the snapshot's body failed: %v", err)
}
