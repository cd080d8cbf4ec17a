package host

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/kernel"
	"github.com/raft/raft/internal/replica/membership"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/transport"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// openAlone opens a host that is the only member of its groups.
func openAlone(t *testing.T) *Host {
	h, err := Open(kernel.Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler)}, true)
	require.NoError(t, err)
	t.Cleanup(h.End)
	return h
}

// startAndCount starts a group, and applies a command. It returns the member and the command's result.
func startAndCount(t *testing.T, h *Host, group uint64) (m *Member, count uint64) {
	m, err := h.Start(t.Context(), kernel.Group{ID: group}, counting(&counter{}), func(*Member) {})
	require.NoError(t, err)
	c := &engine.Call{Data: make([]byte, wire.TagSize), Result: &count, Done: make(chan struct{}, 1)}
	require.NoError(t, m.Do(t.Context(), c))
	require.NoError(t, c.Err)
	return m, count
}

func stop(m *Member) {
	m.Stop()
	<-m.Done()
}

func TestSnapshotTransfersTakeTurns(t *testing.T) {
	h := openAlone(t)
	m, _ := startAndCount(t, h, 1)
	for range mostReceived {
		h.receiving <- struct{}{}
	}
	m.worker.Event(func(*engine.Engine) {
		h.fetch(m.worker, engine.FetchSnapshot{Group: m.group, From: 2, Info: &base.SnapshotInfo{Index: 9, Term: 3}})
	})
	begun := func() bool {
		files, err := m.runner.Files().List(snapshot.PartialSuffix)
		return assert.NoError(t, err) && len(files) > 0
	}
	require.Never(t, begun, 50*time.Millisecond, 5*time.Millisecond)
	<-h.receiving
	require.Eventually(t, begun, 10*time.Second, time.Millisecond)
}

func TestGroupRestartWaitsForRefusedWrites(t *testing.T) {
	h := openAlone(t)
	m, _ := startAndCount(t, h, 1)
	stop(m)
	b, g, refused := &engine.Batch{}, h.log.Group(1), m.worker.Refused()
	require.NoError(t, b.SetNote(g, g.Note()))
	refused.Take(b, base.ErrFull)
	_, err := h.Start(t.Context(), kernel.Group{ID: 1}, counting(&counter{}), func(*Member) {})
	require.ErrorIs(t, err, base.ErrFull)
	startAndCount(t, h, 2)

	require.NoError(t, h.log.Write(&b.Batch))
	refused.Written(b)
	m, count := startAndCount(t, h, 1)
	require.EqualValues(t, 2, count)
	stop(m)
	require.NoError(t, h.Remove(1, false))
}

// bulky is a counter whose snapshot does not fit into the buffers of a connection.
type bulky struct{ counter }

func (*bulky) Snapshot() (func(io.Writer) error, error) {
	return func(w io.Writer) error {
		_, err := w.Write(make([]byte, 32<<20))
		return err
	}, nil
}

// A member must stop sending its snapshot when it ends. The open file would keep its space on the
// disk, even after Host.Remove.
func TestSnapshotTransferEndsWithMember(t *testing.T) {
	addresses, listeners, hosts := map[uint64]string{}, map[uint64]net.Listener{}, map[uint64]*Host{}
	for id := uint64(1); id <= 3; id++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		addresses[id], listeners[id] = l.Addr().String(), l
	}
	for id, l := range listeners {
		h, err := Open(kernel.Config{ID: id, Dir: t.TempDir(), Members: addresses, Listener: l, Plaintext: true, SnapshotBytes: 1, Logger: slog.New(slog.DiscardHandler)}, true)
		require.NoError(t, err)
		defer h.End()
		hosts[id] = h
		h.transport.Reach(addresses, true)
	}
	group := kernel.Group{ID: 1, Members: map[uint64]string{1: addresses[1], 2: addresses[2]}}
	m, err := hosts[1].Start(t.Context(), group, counting(&bulky{}), func(*Member) {})
	require.NoError(t, err)
	_, err = hosts[2].Start(t.Context(), group, counting(&counter{}), func(*Member) {})
	require.NoError(t, err)
	var s engine.Status
	require.Eventually(t, func() bool { s, _ = m.Status(); return s.Snapshot > 0 && s.Leader != 0 }, time.Minute, time.Millisecond)
	log := hosts[1].log.Group(1)
	term, err := log.Term(s.Snapshot)
	require.NoError(t, err)
	record, err := engine.ReadRecord(log)
	require.NoError(t, err)
	request := &wire.SnapshotRequest{Group: 1, Index: s.Snapshot, Term: term}

	_, _, err = hosts[3].transport.DialSnapshot(t.Context(), 1, record.Cluster, request)
	require.ErrorContains(t, err, "no group 1 with member 3")
	conn, answer, err := hosts[2].transport.DialSnapshot(t.Context(), 1, record.Cluster, request)
	require.NoError(t, err)
	defer conn.Close()
	stop(m)
	received, _ := io.Copy(io.Discard, conn) // the connection may end with a reset
	assert.Less(t, received, answer.Snapshot.Size)
}

func TestLongAddressThatIsStoredStaysValid(t *testing.T) {
	long := strings.Repeat("a", membership.MaxAddress+1)
	dir := t.TempDir()
	open := func(address string) *Host {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		dial := func(context.Context, string) (net.Conn, error) { return nil, io.EOF }
		h, err := Open(kernel.Config{ID: 1, Dir: dir, Members: map[uint64]string{1: address}, Listener: l, Dial: dial, Plaintext: true,
			Logger: slog.New(slog.DiscardHandler)}, true)
		require.NoError(t, err)
		return h
	}
	h := open("short")
	require.NoError(t, h.Bootstrap(t.Context()))
	m, _ := startAndCount(t, h, 1)
	unchecked := membership.ChangeDetails{Addresses: map[uint64]string{1: long}} // as Move of 0.14 proposes it
	require.NoError(t, m.change(t.Context(), raftpb.ConfChangeUpdateNode, 1, unchecked, false))
	h.End()

	h = open(long)
	defer h.End()
	m, count := startAndCount(t, h, 1)
	require.EqualValues(t, 2, count)
	require.NoError(t, m.Add(t.Context(), 1, long, ChangeOptions{}), "as for a change of its role")
	require.ErrorContains(t, m.Move(t.Context(), 1, long+"b"), "more than the limit")
	_, err := h.Start(t.Context(), kernel.Group{ID: 2}, counting(&counter{}), func(*Member) {})
	require.ErrorContains(t, err, "more than the limit", "a new group")
	require.NoError(t, m.Move(t.Context(), 1, "short"))
}

// hostOn returns a host whose workers do not run, and which has no connections.
func hostOn(t *testing.T, files raftlog.FS, workers uint64) *Host {
	cfg := kernel.Config{ID: 1, Dir: ".", Members: map[uint64]string{1: "a:1"}, Tick: clockTick, Logger: slog.New(slog.DiscardHandler)}
	k, err := kernel.Open(cfg, kernel.Options{Many: true, DirID: "one", Log: raftlog.Options{FS: files}})
	require.NoError(t, err)
	h := newHost(k)
	h.transport = transport.New(h.ctx, transport.Config{Greeter: k.Greeter()})
	for _, w := range h.Attach(driver{h}, h.transport, h.writer, engine.Config{Workers: workers}) {
		l := &loop{host: h, Worker: w}
		l.idle.Store(true)
		h.loops = append(h.loops, l)
	}
	t.Cleanup(func() {
		h.cancel()
		h.running.Wait()
		h.writer.Close()
		_ = h.log.Close() // a test may have broken the disk
	})
	return h
}

// openJoining returns a group that its engine has not got yet.
func openJoining(t *testing.T, h *Host) (*kernel.Launch, *engine.Group) {
	launch, err := h.Claim(kernel.Group{Join: true})
	require.NoError(t, err)
	defer launch.Release()
	g, err := launch.Open(t.Context(), counting(&counter{}), kernel.LaunchOptions{Random: rand.New(rand.NewPCG(1, 2))})
	require.NoError(t, err)
	return launch, g
}

// counter is a state machine that counts its commands.
type counter struct{ n uint64 }

func (c *counter) Apply([]byte) uint64 { c.n++; return c.n }

func (c *counter) Snapshot() (func(io.Writer) error, error) {
	n := c.n
	return func(w io.Writer) error { return binary.Write(w, binary.LittleEndian, n) }, nil
}

func (c *counter) Restore(r io.Reader) error { return binary.Read(r, binary.LittleEndian, &c.n) }

func counting[M runner.Machine[[]byte, uint64]](machine M) runner.AnyMachine {
	return &runner.Typed[M, []byte, uint64]{Machine: machine}
}
