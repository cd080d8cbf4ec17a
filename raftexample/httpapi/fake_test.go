package httpapi_test

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/kvstore"
)

// change is a call that changes the membership.
type change struct {
	what    string
	id      uint64
	url     string
	learner bool
	safety  api.Safety
}

// fakeStore keeps keys in a map. If err is set, calls with a context return that error. If block is
// set, they block until the context ends.
type fakeStore struct {
	mu      sync.Mutex
	data    map[string]string
	changes []change
	reads   []string
	lists   []kvstore.ListRequest
	// The field commands records all writes. Every write returns fakeStore.result.
	commands []kvstore.Command
	result   kvstore.Result
	backup   func() io.Reader
	// Barrier sets confirmed, so that the next read is recorded as linearizable.
	confirmed  bool
	beforeRead func()
	copied     int   // the number of values that GetStale has returned
	barriers   int   // the number of calls of Barrier
	barrierErr error // returned by Barrier, so that only linearizable reads fail

	err     error
	block   bool
	entered chan struct{} // receives a value when a call begins to block
	left    chan error    // receives context.Cause of each blocked call that ends
}

// newFakeStore returns a store with the given pairs of a key and a value.
func newFakeStore(keys ...string) *fakeStore {
	store := &fakeStore{data: map[string]string{}, entered: make(chan struct{}, 16), left: make(chan error, 16)}
	for pair := range slices.Chunk(keys, 2) {
		store.data[pair[0]] = pair[1]
	}
	return store
}

func newBlockingStore() *fakeStore {
	store := newFakeStore()
	store.block = true
	return store
}

// outcome returns the error for a call. If block is set, it first waits until ctx ends.
func (s *fakeStore) outcome(ctx context.Context) error {
	s.mu.Lock()
	block, err := s.block, s.err
	s.mu.Unlock()
	if !block {
		return err
	}
	s.entered <- struct{}{}
	<-ctx.Done()
	s.left <- context.Cause(ctx)
	return ctx.Err()
}

func (s *fakeStore) Write(ctx context.Context, cmd kvstore.Command) (kvstore.Result, error) {
	if err := s.outcome(ctx); err != nil {
		return s.result, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commands = append(s.commands, cmd)
	if cmd.Op == kvstore.OpDelete {
		delete(s.data, string(cmd.Key))
	} else {
		s.data[string(cmd.Key)] = string(cmd.Value)
	}
	return s.result, nil
}

// revision is the revision of every key in a fakeStore.
const revision = 7

// Barrier marks the next read as linearizable.
func (s *fakeStore) Barrier(ctx context.Context) error {
	if err := s.outcome(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.barriers++
	s.confirmed = s.barrierErr == nil
	return s.barrierErr
}

// noteRead records whether a read is linearizable. The caller holds mu.
func (s *fakeStore) noteRead() {
	kind := "stale"
	if s.confirmed {
		kind = "linearizable"
	}
	s.reads, s.confirmed = append(s.reads, kind), false
}

func (s *fakeStore) GetStale(key string, admit func(size int) error) (api.Value, bool, error) {
	if s.beforeRead != nil {
		s.beforeRead()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteRead()
	v, ok := s.data[key]
	if ok {
		if err := admit(len(v)); err != nil {
			return api.Value{}, false, err
		}
		s.copied++
	}
	return api.Value{Data: []byte(v), Revision: revision}, ok, nil
}

func (s *fakeStore) ListStale(rq kvstore.ListRequest) (kvstore.List, error) {
	if s.beforeRead != nil {
		s.beforeRead()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteRead()
	s.lists = append(s.lists, rq)
	list := kvstore.List{Applied: 9}
	for _, key := range slices.Sorted(maps.Keys(s.data)) {
		switch {
		case !strings.HasPrefix(key, string(rq.Prefix)) || key <= string(rq.After):
			continue
		case len(list.Items) == rq.Limit:
			list.More = true
			return list, nil
		}
		item := api.Item{Key: []byte(key), Value: api.Value{Revision: revision}}
		if !rq.WithoutValues {
			item.Data = []byte(s.data[key])
		}
		list.Items = append(list.Items, item)
	}
	return list, nil
}

func (s *fakeStore) Backup(ctx context.Context) (io.ReadCloser, error) {
	if err := s.outcome(ctx); err != nil {
		return nil, err
	}
	return io.NopCloser(s.backup()), nil
}

func (s *fakeStore) Members() []api.Member {
	return []api.Member{
		{ID: 1, URL: "http://127.0.0.1:12379", Role: api.RoleVoter},
		{ID: 2, URL: "http://127.0.0.1:22379", Role: api.RoleLearner},
	}
}

func (s *fakeStore) record(ctx context.Context, c change) error {
	if err := s.outcome(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes = append(s.changes, c)
	return nil
}

func (s *fakeStore) SetMember(ctx context.Context, id uint64, url string, learner bool, safety api.Safety) error {
	return s.record(ctx, change{"set", id, url, learner, safety})
}

func (s *fakeStore) RemoveMember(ctx context.Context, id uint64, safety api.Safety) error {
	return s.record(ctx, change{what: "remove", id: id, safety: safety})
}

func (s *fakeStore) TransferLeader(ctx context.Context, id uint64) error {
	return s.record(ctx, change{what: "lead", id: id})
}

func (s *fakeStore) Status() api.Status {
	return api.Status{
		ID: 1, Role: "leader", Term: 3, Leader: 1, Commit: 9, Applied: 8, FirstIndex: 2, LastIndex: 10,
		Members: s.Members(),
	}
}

func (s *fakeStore) Health() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}
