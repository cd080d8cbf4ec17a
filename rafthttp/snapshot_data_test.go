package rafthttp

import (
	"bytes"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

func snapshotWithData(index uint64, n int) *raftpb.Message {
	m := snapshotOf(index)
	m.Snapshot.Data = []byte(randomText(n))
	return m
}

func maxFrame(n int) option    { return func(cfg *Config, _ *fakeRaft) { cfg.MaxFrameSize = n } }
func maxSnapData(n int) option { return func(cfg *Config, _ *fakeRaft) { cfg.MaxSnapshotData = n } }
func both(a, b option) option  { return func(cfg *Config, r *fakeRaft) { a(cfg, r); b(cfg, r) } }

func TestSnapshotDataLargerThanMessageArrives(t *testing.T) {
	overTCPAndTLS(t, func(t *testing.T, c *cluster) {
		for _, s := range []struct {
			name     string
			from, to option
			bytes    int
		}{
			{"over the sender's frame limit", maxFrame(1000), nil, 10*chunkBytes + 17},
			{"over the receiver's frame limit", nil, maxFrame(1000), 10 * chunkBytes},
			{"just over the frame limit", maxFrame(1000), maxFrame(1000), 1000},
			{"as large as allowed", both(maxFrame(1000), maxSnapData(5000)), maxSnapData(5000), 5000},
		} {
			t.Run(s.name, func(t *testing.T) {
				c := &cluster{t: t, pki: c.pki}
				a, b := c.start(1, "", s.from), c.start(2, "", s.to)
				connect(t, a, b)
				m := snapshotWithData(7, s.bytes)
				m.Epoch = 3
				sent := proto.CloneOf(m)
				a.Send([]*raftpb.Message{m})
				a.awaitReport(raft.SnapshotFinish)
				require.True(t, proto.Equal(sent, b.awaitGot(raftpb.MsgSnap, 1)[0]))
				require.True(t, proto.Equal(sent, m), "Send does not change the message")
				require.EqualValues(t, s.bytes, b.peer(1).Snapshots.ReceivedBytes)
			})
		}
	})
}

func TestSnapshotDataErrorsNameCause(t *testing.T) {
	for _, s := range []struct {
		name     string
		from, to option
		says     string
	}{
		{name: "over the sender's limit", from: maxSnapData(5000), to: nil, says: "over the limit of 5000 (MaxSnapshotData)"},
		{name: "over the receiver's limit", from: nil, to: maxSnapData(5000), says: "5000 is the limit (MaxSnapshotData)"},
		{name: "over the receiver's limit, in parts", from: maxFrame(1000), to: maxSnapData(5000), says: "5000 is the limit (MaxSnapshotData)"},
	} {
		t.Run(s.name, func(t *testing.T) {
			c := newCluster(t, false)
			a := c.start(1, "", s.from)
			connect(t, a, c.start(2, "", s.to))
			a.Send([]*raftpb.Message{snapshotWithData(7, 5001)})
			a.awaitReport(raft.SnapshotFailure)
			require.ErrorIs(t, a.peer(2).Snapshots.LastError, ErrTooLarge)
			require.ErrorContains(t, a.peer(2).Snapshots.LastError, s.says)
		})
	}
}

func TestSnapshotDataStreamErrors(t *testing.T) {
	head := snapshotOf(3)
	head.Snapshot.Data = nil
	header := func(size int64) snapshotHeader { return snapshotHeader{msg: head, hasBody: true, size: size} }
	for _, s := range []struct {
		name   string
		bytes  []byte
		reason Reason
	}{
		{"no size", encodedSnapshot(t, header(-1), "abc"), ReasonGarbage},
		{"no body", encodedSnapshot(t, snapshotHeader{msg: head}), ReasonGarbage},
		{"no snapshot", encodedSnapshot(t, snapshotHeader{msg: &raftpb.Message{Type: raftpb.MsgSnap, From: 1, To: 2}, hasBody: true, size: 3}, "abc"), ReasonGarbage},
		{"more data in the message", encodedSnapshot(t, snapshotHeader{msg: snapshotOf(3), hasBody: true, size: 3}, "abc"), ReasonGarbage},
		{"more than the limit", encodedSnapshot(t, header(DefaultMaxSnapshotData+1), "abc"), ReasonSnapshotTooLarge},
		{"a size beyond all limits", encodedSnapshot(t, header(math.MaxInt64), "abc"), ReasonSnapshotTooLarge},
		{"less than announced", encodedSnapshot(t, header(4), "abc"), ReasonSnapshotCorrupt},
		{"more than announced", encodedSnapshot(t, header(2), "abc"), ReasonSnapshotCorrupt},
		{"an end within the data", encodedSnapshot(t, header(3), "abc")[:60], ReasonSnapshotCut},
	} {
		t.Run(s.name, func(t *testing.T) {
			requireSnapshotRefused(t, hello{from: 1, kind: kindSnapshot, bodyIsData: true}, s.bytes, s.reason)
		})
	}
}

func TestSnapshotDataSizeCostsNoMemory(t *testing.T) {
	b := receiver(t)
	head := snapshotOf(3)
	head.Snapshot.Data = nil
	bytes := encodedSnapshot(t, snapshotHeader{msg: head, hasBody: true, size: DefaultMaxSnapshotData}, randomText(chunkBytes))
	used := allocated(func() {
		stream := dialHello(t, b, hello{from: 1, kind: kindSnapshot, bodyIsData: true})
		stream.write(bytes[:len(bytes)-50]) // the end of the snapshot is missing
		eventually(t, "the data arrives", func() bool { return b.peer(1).Snapshots.Receiving })
		require.NoError(t, stream.Close())
		b.awaitRefused(ReasonSnapshotCut, 1)
	})
	require.Less(t, used, uint64(16<<20))
}

// After a failed snapshot transfer, the Transport must wait before it starts the next one. Raft
// itself does not wait: it sends the snapshot again as soon as it learns of the failure.
func TestSnapshotFailureDelaysNextOne(t *testing.T) {
	pipePair(t, func(t *testing.T, n *pipeNet, a, b *member) {
		wait(time.Minute)
		start := time.Now()
		for time.Since(start) < time.Minute {
			failed := a.peer(2).Snapshots.SendFailed
			a.Send([]*raftpb.Message{snapshotWithData(3, 5001)})
			for a.peer(2).Snapshots.SendFailed == failed {
				wait(time.Millisecond)
			}
		}
		require.Less(t, a.peer(2).Snapshots.SendFailed, uint64(70))
		require.Greater(t, a.peer(2).Snapshots.SendFailed, uint64(20))

		// When the peer connects, the next transfer begins at once.
		b.stop()
		wait(DefaultBackoffMax / 4) // the pause lasts at least twice as long
		a.Send([]*raftpb.Message{snapshotOf(3)})
		again := n.member(t, 2)
		require.NoError(t, again.AddPeer(1, a.url))
		synctest.Wait()
		require.Len(t, again.raft.got(raftpb.MsgSnap), 1)
	}, maxSnapData(5000))
}

func TestShallowCopyKeepsFieldsOfLaterVersions(t *testing.T) {
	m := snapshotWithData(3, 10)
	m.Entries = []*raftpb.Entry{{Index: 1}}
	later := []byte{0xc0, 0x3e, 1} // field 1000, which this version does not know
	m.ProtoReflect().SetUnknown(later)
	got := dataAsBody(m)
	got.msg.Snapshot.Data = m.Snapshot.Data
	require.True(t, proto.Equal(m, got.msg))
	require.True(t, bytes.Equal(later, got.msg.ProtoReflect().GetUnknown()))
	require.False(t, strings.Contains(string(mustMarshal(t, dataAsBody(m).msg)), string(m.Snapshot.Data)))
}

func TestRemovedMemberIsReportedOncePerPeer(t *testing.T) {
	removedBy := make(chan uint64, 100)
	c := newCluster(t, false)
	a := c.start(1, "", func(cfg *Config, _ *fakeRaft) { cfg.OnRemoved = func(by uint64) { removedBy <- by } })
	peers := []*member{c.start(2, ""), c.start(3, "")}
	for _, b := range peers {
		connect(t, a, b)
		require.Empty(t, removedBy)
		b.raft.remove(1)
		b.RemovePeer(1)
		require.Equal(t, b.id, <-removedBy)
	}
	a.Send([]*raftpb.Message{snapshotOf(3)})
	a.awaitReport(raft.SnapshotFailure)
	a.awaitFailure(2, ReasonRemoved)
	a.awaitFailure(3, ReasonRemoved)
	require.Empty(t, removedBy)

	// If the peer adds this member again and removes it a second time, OnRemoved is called again.
	peers[0].raft.remove(9)
	require.NoError(t, peers[0].AddPeer(1, a.url))
	a.awaitActive(2)
	peers[0].raft.remove(1)
	peers[0].RemovePeer(1)
	require.EqualValues(t, 2, <-removedBy)
}
