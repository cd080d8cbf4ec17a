package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// bubble runs members in virtual time, with disks in memory and pipes as connections.
type bubble struct {
	t             *testing.T
	port          int
	snapshotEvery uint64
	disks         map[uint64]*memfs.FS
	launches      map[uint64]*launch
	listeners     sync.Map      // a *pipeListener by address
	adjust        func(*config) // if set, it edits the config of each launch
}

// launch is one call of start, which may wait for other members.
type launch struct {
	cancel   context.CancelFunc
	returned chan struct{}
	node     *node
	err      error
	// syncTime is the duration of each sync, and readTime of each read.
	syncTime, syncs, readTime atomic.Int64
}

func inBubble(t *testing.T, test func(*testing.T, *bubble)) {
	// Two collections empty each sync.Pool. A database may keep channels in one, and they work only in their own bubble.
	defer runtime.GC()
	defer runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		b := &bubble{t: t, port: 7000, snapshotEvery: 1000, disks: map[uint64]*memfs.FS{}, launches: map[uint64]*launch{}}
		defer func() {
			b.stop(slices.Collect(maps.Keys(b.launches))...)
			time.Sleep(time.Minute) // requests may still wait for their deadline
		}()
		test(t, b)
	})
}

func (b *bubble) address(id uint64) string { return fmt.Sprintf("member-%d:%d", id, b.port) }

// launch starts a member in the background.
func (b *bubble) launch(id uint64, join bool, listed ...uint64) {
	if b.disks[id] == nil {
		b.disks[id] = memfs.New()
	}
	ctx, cancel := context.WithCancel(b.t.Context())
	l := &launch{cancel: cancel, returned: make(chan struct{})}
	b.launches[id] = l
	cfg := config{
		id: id, join: join, members: map[uint64]string{}, snapshotEvery: b.snapshotEvery, insecure: true,
		listener: b.listen(id), dial: b.dial, logger: slog.New(slog.DiscardHandler),
		logOptions: raftlog.Options{FS: slowFS{b.disks[id], l}},
	}
	for _, member := range listed {
		cfg.members[member] = b.address(member)
	}
	if b.adjust != nil {
		b.adjust(&cfg)
	}
	go func() {
		defer close(l.returned)
		l.node, l.err = start(ctx, cfg)
	}()
}

// start starts some of the three initial members, and gives them time for an election.
func (b *bubble) start(ids ...uint64) {
	for _, id := range ids {
		b.launch(id, false, 1, 2, 3)
	}
	time.Sleep(4 * time.Second)
}

// startAll returns member 1, as the leader of three.
func (b *bubble) startAll() *node {
	b.start(1, 2, 3)
	require.NoError(b.t, b.node(1).raft.TransferLeadership(b.request(), 1))
	b.put(1, "first")
	time.Sleep(2 * tick)
	return b.node(1)
}

// join starts and adds member 4.
func (b *bubble) join(withFlag bool) {
	b.launch(4, withFlag, 1, 2, 4)
	require.NoError(b.t, b.node(1).addMember(b.request(), 4, b.address(4)))
	time.Sleep(time.Second)
}

func (b *bubble) stop(ids ...uint64) {
	for _, id := range ids {
		l := b.launches[id]
		l.cancel()
		<-l.returned
		if l.node != nil {
			_ = l.node.Close() // some tests make a member fail
		}
	}
}

func (b *bubble) wipe(ids ...uint64) {
	b.stop(ids...)
	for _, id := range ids {
		delete(b.disks, id)
	}
}

var errStillWaits = errors.New("start has not returned")

func (b *bubble) startError(id uint64) error {
	select {
	case <-b.launches[id].returned:
		return b.launches[id].err
	case <-time.After(requestTimeout):
		return errStillWaits
	}
}

func (b *bubble) node(id uint64) *node {
	b.t.Helper()
	require.NoError(b.t, b.startError(id))
	return b.launches[id].node
}

func (b *bubble) request() context.Context {
	ctx, cancel := context.WithTimeout(b.t.Context(), requestTimeout)
	b.t.Cleanup(cancel)
	return ctx
}

func (b *bubble) put(id uint64, key string) {
	b.t.Helper()
	require.NoError(b.t, b.node(id).write(b.request(), command{Key: key}))
}

func (b *bubble) has(id uint64, key string) bool {
	b.t.Helper()
	_, found, err := b.node(id).read(b.request(), key)
	require.NoError(b.t, err)
	return found
}

// isCutOff reports whether a member serves no reads.
func (b *bubble) isCutOff(id uint64) bool {
	return b.node(id).catchUp(b.request()) != nil
}

// setIdentity stores the note of a stopped member.
func (b *bubble) setIdentity(id uint64, note string) {
	disk, err := openDisk(config{id: id, logOptions: raftlog.Options{FS: b.disks[id]}})
	require.NoError(b.t, err)
	var batch raftlog.Batch
	if note == "" { // as in version 0.8
		batch.Remove(disk.Group(identityGroup))
	} else {
		require.NoError(b.t, batch.SetNote(disk.Group(identityGroup), []byte(note)))
	}
	require.NoError(b.t, disk.Write(&batch))
	require.NoError(b.t, disk.Close())
}

func (b *bubble) listen(id uint64) net.Listener {
	l := &pipeListener{conns: make(chan net.Conn)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	b.listeners.Store(b.address(id), l)
	return l
}

func (b *bubble) dial(ctx context.Context, address string) (net.Conn, error) {
	value, found := b.listeners.Load(strings.ToLower(address)) // so an address has several spellings
	if !found {
		return nil, net.ErrClosed
	}
	l := value.(*pipeListener)
	client, server := net.Pipe()
	select {
	case l.conns <- server:
		return client, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type pipeListener struct {
	conns  chan net.Conn
	ctx    context.Context
	cancel context.CancelFunc
}

func (l *pipeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.conns:
		return conn, nil
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *pipeListener) Close() error {
	l.cancel()
	return nil
}

func (l *pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

// slowFS counts and delays the syncs of a launch, and delays its reads.
type slowFS struct {
	raftlog.FS
	launch *launch
}

func (fs slowFS) Open(name string, create bool) (raftlog.File, error) {
	f, err := fs.FS.Open(name, create)
	if err != nil {
		return nil, err
	}
	return slowFile{f, fs.launch}, nil
}

type slowFile struct {
	raftlog.File
	launch *launch
}

func (f slowFile) ReadAt(p []byte, offset int64) (int, error) {
	time.Sleep(time.Duration(f.launch.readTime.Load()))
	return f.File.ReadAt(p, offset)
}

func (f slowFile) Sync() error {
	f.launch.syncs.Add(1)
	time.Sleep(time.Duration(f.launch.syncTime.Load()))
	return f.File.Sync()
}
