//go:build slow

package replica_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// A member is a caller of the core like any other, so it must keep the contract under all faults.
func TestProgramWithExtraFaults(t *testing.T) {
	tier.Long(t)
	const all = rafttest.DiskErrors | rafttest.FatalSyncs | rafttest.SilentConnections | rafttest.FlippedBits
	seeds := tier.Seeds(tier.Size(2, 40))
	rafttest.Program{Start: startOnServer, SyncTime: 2 * time.Millisecond, Seed: seeds[0], ExtraFaults: all}.Check(t, len(seeds))
}

// pairStore applies commands of the form "key=value".
type pairStore struct{ values map[string]string }

func (p *pairStore) Apply(pair string) struct{} {
	key, value, _ := strings.Cut(pair, "=")
	p.values[key] = value
	return struct{}{}
}

func (p *pairStore) Snapshot() (func(io.Writer) error, error) {
	values := maps.Clone(p.values)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(values) }, nil
}

func (p *pairStore) Restore(r io.Reader) error {
	clear(p.values)
	return json.NewDecoder(r).Decode(&p.values)
}

func startOnServer(s rafttest.Server) (rafttest.Process, error) {
	disk.Mount(s.Dir, s.FS)
	defer disk.Unmount(s.Dir) // a member keeps the file system that it has found
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	m, err := replica.OpenObserved(ctx, replica.Config{
		ID: s.ID, Dir: s.Dir, Members: s.Members, Join: s.Join, Listener: s.Listener, Dial: s.Dial,
		Plaintext: true, SnapshotBytes: 600, Logger: slog.New(slog.DiscardHandler),
	}, observerOf(s), &pairStore{values: map[string]string{}})
	if err != nil {
		return rafttest.Process{}, err
	}
	go func() {
		<-m.Done()
		s.Fail(m.Err())
	}()
	return rafttest.Process{
		Do: func(ctx context.Context, pair []byte) ([]byte, error) {
			switch _, err := m.Do(ctx, string(pair)); {
			case errors.Is(err, replica.ErrNoEffect):
				return nil, fmt.Errorf("%w: %w", raft.ErrProposalDropped, err)
			case err != nil:
				return nil, errors.New(err.Error()) // it may wrap the drop of one attempt
			}
			return nil, nil
		},
		Query: func(ctx context.Context, key []byte) (value []byte, err error) {
			err = m.Read(ctx, func(p *pairStore) { value = []byte(p.values[string(key)]) })
			return value, err
		},
		Operate: func(ctx context.Context, _ *rand.Rand) { _ = m.Lead(ctx, s.ID) },
		Add:     func(ctx context.Context, id uint64, address string) error { return m.Add(ctx, id, address) },
		Remove:  func(ctx context.Context, id uint64) error { return m.Remove(ctx, id) },
		Closer:  m,
	}, nil
}

// observerOf returns an observer that puts the core of a member under Server.Watch.
func observerOf(s rafttest.Server) hooks.Observe {
	cfg := &raft.Config{ID: s.ID, Storage: raft.NewMemoryStorage()} // the observer gets the real Storage from the core
	s.Watch(cfg)
	return func(start hooks.Start) hooks.Observer { return withoutNotices{cfg.Observer(start)} }
}

// withoutNotices hides the commit notices that a leader makes up, and that no Ready has had.
type withoutNotices struct{ hooks.Observer }

func (w withoutNotices) Stepped(m *raftpb.Message, err error) {
	if isNotice := m.Type == raftpb.MsgApp && m.NoAck && len(m.Entries) == 0 && m.Commit == m.Index; !isNotice {
		w.Observer.Stepped(m, err)
	}
}
