package program_test

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/program"
)

// caller is a small service that replicates counters. Its quirks plant bugs, or make it unusual.
type caller struct {
	program.Server
	quirks []string
	node   node
	disk   *raftlog.Log
	log    raft.Storage
	// files takes the place of disk, with the quirks "own files" and "checked files".
	files interface {
		raft.Storage
		save(raft.Ready) error
		compact(index uint64, conf *raftpb.ConfState, data []byte) error
	}
	// syncs lets quirks drop the syncs of the log.
	syncs *syncFilter
	// sending is held during each transmission, if all peers share one sender.
	sending  chan struct{}
	queues   map[uint64]chan *raftpb.Message
	ctx      context.Context
	cancel   context.CancelFunc
	running  sync.WaitGroup
	waiting  sync.Map
	dialed   sync.Map
	requests atomic.Int64
	// ignored counts the errors that quirks have dropped, in all processes of the run.
	ignored *atomic.Int64

	conf                *raftpb.ConfState
	applied, snapshotAt uint64
	// replayTo is the commit index at start.
	replayTo uint64

	mu     sync.Mutex
	counts map[string]int
}

func (c *caller) has(quirk string) bool { return slices.Contains(c.quirks, quirk) }

// callerWith returns the configuration of a run. The cores and raftlog log to logger, which may be nil.
func callerWith(logger *slog.Logger, quirks ...string) program.Config {
	ignored := new(atomic.Int64)
	return program.Config{Workload: counters(), Seed: 2, Start: func(s program.Server) (program.Process, error) {
		c := &caller{Server: s, quirks: quirks, queues: map[uint64]chan *raftpb.Message{}, counts: map[string]int{}}
		c.sending = make(chan struct{}, 1)
		c.ignored = ignored
		process := program.Process{Do: c.do, Query: c.query, Add: c.add, Remove: c.remove, Closer: c}
		if c.has("RawNode") {
			process.Query = nil
		}
		return process, c.start(logger)
	}}
}

// counters is a workload whose commands add 1 to a counter, and return its new value.
func counters() *coresim.Workload {
	key := func(_ *mathrand.Rand, number uint64) []byte { return fmt.Append(nil, "k", number/24) }
	model := coresim.RegisterModel()
	model.Init = func() any { return 0 }
	model.Step = func(state, input, output any) (bool, any) {
		count, answer := state.(int), output.([]byte)
		if !input.(coresim.Operation).Read {
			count++
		}
		return answer == nil || string(answer) == strconv.Itoa(count), count
	}
	return &coresim.Workload{Command: key, Question: key, Model: model}
}

func (c *caller) start(logger *slog.Logger) (err error) {
	if err := c.openLog(logger); err != nil {
		if c.has("panics if it cannot start") {
			panic(err)
		}
		return err
	}
	snapshot, _ := c.log.Snapshot() // there may be none
	if !c.has("no restore into an empty state") || c.hasStateFile() {
		c.restore(snapshot)
	} else {
		c.conf, c.snapshotAt = snapshot.GetMetadata().GetConfState(), snapshot.GetMetadata().GetIndex()
	}
	c.loadState()
	cfg := &raft.Config{ID: c.ID, Storage: c.log, Applied: c.applied, Logger: logger, FollowerCommit: c.has("followers commit")}
	cfg.BackgroundFetch = c.has("BackgroundFetch") || c.has("RawNode")
	if c.has("own storage") { // Watch does not inspect its snapshot
		cfg.Storage = struct{ raft.Storage }{c.log}
	}
	if c.has("no Applied") {
		cfg.Applied = 0
	}
	if !c.has("no Watch") {
		c.Watch(cfg)
	}
	var peers []raft.Peer
	for id := range c.Members {
		peers = append(peers, raft.Peer{ID: id})
	}
	hs, _, _ := c.log.InitialState()
	c.replayTo = hs.GetCommit()
	isNew := hs.GetTerm() == 0 || c.has("bootstraps until it has applied") && !c.hasApplied()
	if !isNew || c.Join && !c.has("a joiner bootstraps") {
		peers = nil
	}
	switch {
	case c.has("RawNode"):
		c.node, err = startRawNode(c, cfg, peers)
	case peers == nil:
		c.node, err = raft.RestartNode(cfg)
	default:
		c.node, err = raft.StartNode(cfg, peers)
	}
	if err != nil {
		return err
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.running.Go(c.accept)
	c.running.Go(c.loop)
	return nil
}

func (c *caller) Close() error {
	c.cancel()
	c.node.Stop()
	var err error
	if !c.has("leaves the listener open") {
		err = c.Listener.Close()
	}
	c.running.Wait()
	if c.files != nil {
		return err
	}
	return errors.Join(err, c.disk.Close())
}

func (c *caller) loop() {
	work := make(chan raft.Ready, 256)
	defer close(work)
	c.running.Go(func() {
		for rd := range work {
			c.Fail(c.handle(rd))
		}
	})
	interval := 50 * time.Millisecond
	if c.has("slow ticks") {
		interval = time.Second
	}
	for ticks := time.Tick(interval); ; {
		select {
		case <-ticks:
			if c.has("expects a replay within a tick") && c.applied < c.replayTo {
				c.Fail(errors.New("the replay is late"))
			}
			if !c.has("no ticks after a restart") || c.replayTo == 0 {
				c.node.Tick()
			}
		case rd, ok := <-c.node.Ready():
			if !ok {
				return
			}
			c.send(rd.Messages)
			if c.has("a worker") {
				work <- rd
			} else if err := c.handle(rd); err != nil && c.has("ends its loop after an error") {
				return
			} else {
				c.Fail(err)
			}
		}
	}
}

func (c *caller) handle(rd raft.Ready) error {
	if c.has("Advance before the write") {
		c.node.Advance()
	}
	if err := c.save(rd); err != nil {
		return err
	}
	if c.has("Advance before ApplyConfChange") {
		c.node.Advance()
	}
	if rd.Snapshot != nil && c.has("restores slowly") {
		time.Sleep(restoreTime)
	}
	if err := c.createStateFile(rd); err != nil {
		return err
	}
	c.restore(rd.Snapshot)
	for _, e := range rd.CommittedEntries {
		c.apply(e)
	}
	switch {
	case c.has("no Advance"):
	case c.has("no AckApply"):
		c.node.AckAppend(rd.Mark)
	case c.has("an index for Mark"):
		c.node.AckAppend(c.node.Status().LastIndex)
	case c.has("separate acknowledgements"):
		c.node.AckAppend(rd.Mark)
		c.node.AckApply(c.applied)
	default:
		c.node.Advance()
	}
	return c.compact()
}

func (c *caller) restore(snapshot *raftpb.Snapshot) {
	if snapshot == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.applied, c.snapshotAt = snapshot.Metadata.Index, snapshot.Metadata.Index
	if c.conf == nil || !c.has("ignores a received ConfState") {
		c.conf = snapshot.Metadata.ConfState
	}
	switch {
	case c.node != nil && c.has("ignores Ready.Snapshot"):
	case c.node != nil && c.has("restores in the background"):
		c.running.Go(func() { c.restoreLate(snapshot) })
	default:
		c.Fail(json.Unmarshal(snapshot.Data, &c.counts))
	}
}

const restoreTime = 20 * time.Millisecond

func (c *caller) restoreLate(snapshot *raftpb.Snapshot) {
	time.Sleep(restoreTime)
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.counts)
	c.Fail(json.Unmarshal(snapshot.Data, &c.counts))
}

func (c *caller) apply(e *raftpb.Entry) {
	if c.has("skips applied entries") && e.Index <= c.applied {
		return
	}
	c.applied = e.Index
	if change, err := raftpb.DecodeConfChange(e); err == nil && !c.has("no ApplyConfChange") {
		if conf, err := c.node.ApplyConfChange(change); errors.Is(err, raft.ErrStopped) {
			c.snapshotAt = raft.NoLimit / 2 // no snapshot may follow
		} else {
			c.conf = conf
			c.noteApplied()
		}
	}
	id, key, isCommand := strings.Cut(string(e.Data), " ")
	key, _, _ = strings.Cut(key, " ")
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isCommand || e.Type != raftpb.EntryNormal || c.counts[id] > 0 {
		return
	}
	if c.has("skips duplicates") {
		c.counts[id]++
	}
	c.counts[key]++
	if answer, found := c.waiting.LoadAndDelete(id); found {
		answer.(chan int) <- c.counts[key]
	}
}

func (c *caller) refuses() bool {
	return c.has("only the leader serves") && c.node.Status().RaftState != raft.StateLeader
}

func (c *caller) do(ctx context.Context, key []byte) ([]byte, error) {
	if c.refuses() {
		return nil, raft.ErrProposalDropped
	}
	id, answer := rand.Text(), make(chan int, 1)
	if c.has("numbers its requests") {
		id = fmt.Sprint(c.ID, "-", c.requests.Add(1))
	}
	c.waiting.Store(id, answer)
	defer c.waiting.Delete(id)
	data := []byte(id + " " + string(key) + " " + rand.Text()) // no two commands are equal
	if err := c.node.Propose(ctx, data); err != nil || c.has("answers at once") {
		return nil, err
	}
	var retry <-chan time.Time
	if c.has("proposes again") || c.has("proposes again with a new id") {
		retry = time.Tick(300 * time.Millisecond)
	}
	if c.has("reuses the buffer") {
		time.Sleep(time.Microsecond)
		data[0]++
	}
	for {
		select {
		case count := <-answer:
			return []byte(strconv.Itoa(count)), nil
		case <-retry:
			if c.has("proposes again with a new id") {
				data = []byte(id + " " + string(key) + " " + rand.Text())
			}
			_ = c.node.Propose(ctx, data)
		case <-ctx.Done():
			if c.has("calls a timeout a drop") {
				return nil, raft.ErrProposalDropped
			}
			return nil, ctx.Err()
		}
	}
}

func (c *caller) query(ctx context.Context, key []byte) (_ []byte, err error) {
	if c.refuses() {
		return nil, raft.ErrNotLeader
	}
	var index uint64
	if !c.has("no ReadIndex") {
		index, err = c.node.ReadIndex(ctx)
	}
	if err == nil && !c.has("no WaitApplied") {
		err = c.node.WaitApplied(ctx, index)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return []byte(strconv.Itoa(c.counts[string(key)])), err
}

func (c *caller) add(ctx context.Context, id uint64, _ string) error {
	change := &raftpb.ConfChange{Type: raftpb.ConfChangeAddNode, NodeId: id}
	if c.has("ApplyConfChange without a proposal") {
		_, err := c.node.ApplyConfChange(change)
		return err
	}
	return c.node.ProposeConfChange(ctx, change)
}

func (c *caller) remove(ctx context.Context, id uint64) error {
	return c.node.ProposeConfChange(ctx, &raftpb.ConfChange{Type: raftpb.ConfChangeRemoveNode, NodeId: id})
}
