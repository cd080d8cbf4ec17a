package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest"
)

// Step 10: run the members under faults.

// TestProgram runs $RAFTTEST_SEEDS seeds, from $FIRST_SEED on.
func TestProgram(t *testing.T) {
	first, _ := strconv.ParseUint(os.Getenv("FIRST_SEED"), 10, 64)
	seeds, _ := strconv.ParseUint(os.Getenv("RAFTTEST_SEEDS"), 10, 64)
	for i := range cmp.Or(seeds, defaultSeeds()) {
		seed := first + i
		turn := seed + seed/4 // faults take turns by seed too, and each variant must meet all
		v := variant{onDisk: turn%2 == 1, leases: turn%4 >= 2}
		t.Run(fmt.Sprintf("seed=%d,disk=%t,leases=%t", seed, v.onDisk, v.leases), func(t *testing.T) {
			rafttest.Program{
				Start:       v.startOn,
				Workload:    workload(),
				Seed:        seed,
				SyncTime:    2 * time.Millisecond,
				ExtraFaults: rafttest.DiskErrors | rafttest.FatalSyncs | rafttest.FlippedBits | rafttest.SilentConnections,
			}.Check(t, 1)
		})
	}
}

func defaultSeeds() uint64 {
	switch os.Getenv("RAFTTEST_LONG") {
	case "":
		return 1
	case "ci", "release":
		return 4
	}
	return 64
}

type variant struct{ onDisk, leases bool }

// startOn starts a member as main does, but on the network and the disk of the test.
func (v variant) startOn(s rafttest.Server) (rafttest.Process, error) {
	cfg := v.configOf(s)
	m, err := start(cfg)
	if errors.Is(err, errNotInitialized) { // only a test knows that no disk is ever wiped
		owner := identity{Cluster: cfg.cluster, ID: s.ID}
		if !s.Join {
			owner.Peers = s.Members
		}
		if err := cfg.dir.initialize(owner); err != nil {
			return rafttest.Process{}, err
		}
		m, err = start(cfg)
	}
	if err != nil {
		return rafttest.Process{}, err
	}
	go func() { s.Fail(m.wait()) }()
	return rafttest.Process{
		Do:    m.write,
		Query: m.read,
		Add: func(ctx context.Context, id uint64, address string) error {
			return m.changeMembers(ctx, change{add: id, address: address})
		},
		Remove: func(ctx context.Context, id uint64) error {
			return m.changeMembers(ctx, change{remove: id})
		},
		Operate: func(ctx context.Context, _ *rand.Rand) { _ = m.handOver(ctx) },
		Closer:  m,
	}, nil
}

func (v variant) configOf(s rafttest.Server) config {
	dir := directory{fs: s.FS, path: s.Dir, logFileSize: 64 << 10}
	return config{
		cluster:       1,
		id:            s.ID,
		address:       s.Members[s.ID],
		listener:      s.Listener,
		dir:           dir,
		state:         v.stateOf(s.Dir, dir),
		snapshotEvery: 20, // so that lagging members need snapshots
		logger:        slog.New(slog.DiscardHandler),
		dial:          func(ctx context.Context, _, address string) (net.Conn, error) { return s.Dial(ctx, address) },
		configure: func(c *raft.Config) {
			c.LeaseReads = v.leases
			s.Watch(c) // checks the contract
		},
	}
}

// stateOf gives a database a real directory. With onDisk, it keeps any other state on the simulated disk.
func (v variant) stateOf(realDir string, simulated directory) stateMachine {
	state := newState(realDir)
	if _, isDatabase := state.(io.Closer); v.onDisk && !isDatabase {
		return &diskStore{stateMachine: state, dir: simulated}
	}
	return state
}

// workload makes the clients' requests, and says which responses are right. Adapt it to your state machine.
func workload() *rafttest.Workload {
	// The keys move on, because a long history of one key is slow to check.
	key := func(r *rand.Rand, number uint64) []byte { return fmt.Append(nil, "key", number/16+r.Uint64N(3)) }
	w := &rafttest.Workload{Question: key}
	w.Command = func(r *rand.Rand, number uint64) []byte {
		if number%8 == 0 {
			return fmt.Appendf(key(r, number), "=") // a deletion shows a Restore that keeps old keys
		}
		return fmt.Appendf(key(r, number), "=%d", number)
	}
	w.Model.Partition = rafttest.RegisterModel().Partition // by the text before "=", so a state is one key's value
	w.Model.Init = func() any { return "" }
	w.Model.Step = func(state, input, output any) (fits bool, next any) {
		call, result := input.(rafttest.Operation), output.([]byte)
		if call.Read {
			return string(result) == state, state
		}
		_, value, _ := strings.Cut(string(call.Data), "=")
		return result == nil || string(result) == state, value // nil means an unknown outcome
	}
	return w
}
