package rafttest

import (
	"sync"
	"testing"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/rule"
	"github.com/raft/raft/rafttest/internal/watch"
)

// Watch checks that your storage, loop and transport follow [the contract] of the core, inside a test that you already
// have. Call it once for each cluster. Pass the returned function the complete Config of each member, at each start:
//
//	watch := rafttest.Watch(t)
//	...
//	cfg := &raft.Config{ID: id, Storage: disk, Applied: applied}
//	watch(cfg)
//	node, err := raft.RestartNode(cfg)
//
// A violation fails the test with t.Errorf, once for each rule and member. If the test fails for another reason, Watch logs
// what may have caused that. It works with a Node or a RawNode, in real or virtual time. It uses no clock, starts no
// goroutine, and needs a bounded amount of memory.
//
// The function sets Config.Observer, so a copy of the Config is watched too. A watched member also reads its Storage when it
// prepares a Ready and when you acknowledge one. So stop a Node before you close its Storage. Watch never calls Snapshot
// on a Storage that you wrote. With Config.BackgroundFetch, it calls Entries only while the member starts.
//
// Watch remembers what each id has acknowledged. Call Watch again after you restore a backup or force a new cluster.
// If your test simulates a power failure, stop the member before you drop its unsynced data.
//
// Watch sees neither your syncs nor your state machine. [Program] tests those too.
//
// [the contract]: https://github.com/raft/raft/blob/main/docs/core/contract.md
func Watch(t testing.TB) func(*raft.Config) {
	t.Helper()
	w := &watcher{t: t, configs: map[uint64]*raft.Config{}}
	w.cluster = watch.New(w.report)
	t.Cleanup(w.end)
	return w.attach
}

// watcher connects a watch.Cluster with a test.
type watcher struct {
	t       testing.TB
	cluster *watch.Cluster

	mu sync.Mutex
	// configs has the last Config of each member.
	configs  map[uint64]*raft.Config
	reported bool
	// ended is set when the test can take no more reports. Its members may still run.
	ended bool
}

func (w *watcher) attach(cfg *raft.Config) {
	if cfg == nil {
		return // the core refuses it
	}
	w.cluster.Attach(cfg, nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.configs[cfg.ID] = cfg
}

func (w *watcher) report(f rule.Finding) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.ended {
		w.reported = true
		w.t.Errorf("rafttest: %v\n  The rules: %s", f, rule.Manual)
	}
}

func (w *watcher) end() {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ended = true
	if w.t.Failed() && !w.reported {
		for _, suspect := range w.cluster.Suspects() {
			w.t.Logf("rafttest: possible cause: %v", suspect)
		}
	}
	for id, cfg := range w.configs {
		// A complete Config may stay unused, as in a test of a start that fails. An incomplete one may be a template.
		inVain := cfg.Storage == nil && w.cluster.IsEmpty() && !w.t.Skipped()
		if inVain || cfg.Observer == nil && !w.cluster.Status(id).Watched() {
			w.t.Errorf("rafttest: %v", rule.Setup.Findingf("member %d was not watched, so nothing was checked: "+
				"pass its complete Config to Watch, and start it from that Config or a copy", id))
		}
	}
}
