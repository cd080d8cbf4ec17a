package raftsql_test

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/replica"
)

// storeFault is what a faultyStore does wrong.
type storeFault int32

const (
	works storeFault = iota
	fails
	hangs
	isFull
	losesAnswers // Put stores the object, and fails
	listsLate    // so a member that takes over repeats pieces
	listsUnordered
	storeFaults
)

var errStore = errors.New("the store is out of order")

// faultyStore is an archive.Store in memory.
type faultyStore struct {
	fault, puts atomic.Int32
	onGet       func()   // or nil
	unreadable  sync.Map // names

	mu       sync.Mutex
	objects  map[string][]byte
	storedAt map[string]time.Time
}

func newFaultyStore() *faultyStore {
	return &faultyStore{objects: map[string][]byte{}, storedAt: map[string]time.Time{}}
}

func (s *faultyStore) set(f storeFault)      { s.fault.Store(int32(f)) }
func (s *faultyStore) has(f storeFault) bool { return s.fault.Load() == int32(f) }

func (s *faultyStore) call(ctx context.Context, f func()) error {
	if s.has(fails) {
		return errStore
	}
	if s.has(hangs) {
		<-ctx.Done()
		return ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	return nil
}

func (s *faultyStore) Put(ctx context.Context, name string, content io.Reader) error {
	s.puts.Add(1)
	data, err := io.ReadAll(content)
	if err != nil || s.has(isFull) {
		return cmp.Or(err, errStore)
	}
	time.Sleep(30 * time.Millisecond)
	err = s.call(ctx, func() { s.objects[name], s.storedAt[name] = data, time.Now() })
	if s.has(losesAnswers) {
		return errStore
	}
	return err
}

func (s *faultyStore) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if s.onGet != nil {
		s.onGet()
	}
	if _, is := s.unreadable.Load(name); is {
		return nil, errStore
	}
	var data []byte
	err := s.call(ctx, func() { data = s.objects[name] })
	if err == nil && data == nil {
		err = fs.ErrNotExist
	}
	return io.NopCloser(bytes.NewReader(data)), err
}

func (s *faultyStore) List(ctx context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		var names []string
		err := s.call(ctx, func() {
			names = slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(name string) bool {
				return name <= after || s.has(listsLate) && time.Since(s.storedAt[name]) < 8*time.Second
			})
		})
		if err != nil {
			yield("", err)
		}
		if s.has(listsUnordered) {
			slices.SortFunc(names, func(a, b string) int {
				return cmp.Compare(crc32.ChecksumIEEE([]byte(a)), crc32.ChecksumIEEE([]byte(b)))
			})
		}
		slices.Values(names)(func(name string) bool { return yield(name, nil) })
	}
}

func (s *faultyStore) Delete(ctx context.Context, name string) error {
	return s.call(ctx, func() { delete(s.objects, name) })
}

// names returns the objects of a kind in their order.
func (s *faultyStore) names(kind string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(name string) bool { return !strings.HasSuffix(name, kind) })
}

// spoil changes an object. If the result is nil, the object is lost.
func (s *faultyStore) spoil(name string, change func([]byte) []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[name] = change(bytes.Clone(s.objects[name]))
	if s.objects[name] == nil {
		delete(s.objects, name)
	}
}

func lose([]byte) []byte { return nil }

// flipBit damages an object near its middle. It passes over bits that do not matter: a compressed stream may, for
// example, copy the same zeros from another distance.
func flipBit(object []byte) []byte {
	for i := len(object) / 2; ; i++ {
		damaged := bytes.Clone(object)
		damaged[i] ^= 4
		if !unpacks(damaged) {
			return damaged
		}
	}
}

func unpacks(object []byte) bool {
	_, stream, _ := bytes.Cut(object, []byte("\n"))
	r, err := gzip.NewReader(bytes.NewReader(stream))
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	return err == nil
}

const (
	diary = "CREATE TABLE diary (id INTEGER PRIMARY KEY, v)"
	// describeDiary tells all states of a test apart.
	describeDiary = `SELECT (SELECT * FROM pragma_integrity_check) || ' ' || ifnull(group_concat(id || '=' || hex(substr(v, -3))), '') FROM diary`
)

// moment is a time at which no write was under way.
type moment struct {
	at    time.Time
	state string
}

// archived is a cluster with an archive, and with the truth about its past.
type archived struct {
	*faultyCluster
	seed    string // a part of the migration
	store   *faultyStore
	front   archive.Store // for the members, if it is not nil
	options archive.Options
	moments []moment
	stops   [4]func()
}

func newArchived(t *testing.T, o archive.Options) *archived {
	a := &archived{store: newFaultyStore(), options: o}
	a.found(t)
	return a
}

// found starts a new cluster.
func (a *archived) found(t *testing.T) {
	a.faultyCluster = newFaultyCluster(t, raftsql.New(diary+a.seed), quiet, func(cfg *replica.Config) { cfg.SnapshotBytes = 256 << 10 })
	query(t, a.db(1).SQL(), describeDiary)
	a.onAll(a.archive)
	time.Sleep(2 * time.Second)
}

func (a *archived) onAll(f func(id uint64)) {
	for id := uint64(1); id <= 3; id++ {
		f(id)
	}
}

func (a *archived) archive(id uint64) {
	var running sync.WaitGroup
	ctx, cancel := context.WithCancel(a.t.Context())
	db, store := a.db(id), cmp.Or[archive.Store](a.front, a.store)
	running.Go(func() { _ = archive.Run(ctx, db, store, a.options) }) // it always ends with an error
	a.stops[id] = func() { cancel(); running.Wait() }
	a.t.Cleanup(a.stops[id])
}

func (a *archived) stopArchive(id uint64) { a.stops[id]() }

// write adds a row, and drops an older one.
func (a *archived) write(id uint64, size int) moment {
	script := fmt.Sprintf("BEGIN; INSERT OR IGNORE INTO diary VALUES (%d, randomblob(%d)); DELETE FROM diary WHERE id < %[1]d - 3; COMMIT", len(a.moments), size)
	for ctx := within(a.t, 5*time.Minute); try(ctx, a.db(id).SQL(), script) != nil; time.Sleep(time.Second) {
		require.NoError(a.t, ctx.Err())
	}
	return a.remember(id)
}

func (a *archived) remember(id uint64) moment {
	m := moment{state: query(a.t, a.db(id).SQL(), describeDiary), at: time.Now()}
	a.moments = append(a.moments, m)
	time.Sleep(time.Millisecond)
	return m
}

// writeSlowly gives each write a piece of its own.
func (a *archived) writeSlowly(n, size int) (last moment) {
	for range n {
		last = a.write(1, size)
		time.Sleep(2 * time.Second)
	}
	return last
}

// extract returns the state at a time. It checks that nothing else is left on the disk.
func extract(t *testing.T, s archive.Store, at time.Time) (moment, error) {
	t.Helper()
	dir := t.TempDir()
	defer os.RemoveAll(dir)
	file := filepath.Join(dir, "moment.db")
	got, err := archive.Extract(t.Context(), s, at, file)
	left, _ := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		require.Empty(t, left)
		return moment{}, err
	}
	require.Equal(t, []string{file}, left)
	return moment{at: got, state: queryExport(t, file, describeDiary)}, nil
}

func (a *archived) requireBack(moments ...moment) {
	a.t.Helper()
	for _, m := range moments {
		got, err := extract(a.t, a.store, m.at)
		require.NoError(a.t, err, m.at)
		require.Equal(a.t, m.state, got.state, m.at)
	}
}

// newest returns the last moment, with the zero time.
func (a *archived) newest() moment { return moment{state: a.moments[len(a.moments)-1].state} }

// restore brings a moment back into the cluster.
func (a *archived) restore(at time.Time) error {
	file := filepath.Join(a.t.TempDir(), "moment.db")
	if _, err := archive.Extract(a.t.Context(), a.store, at, file); err != nil {
		return err
	}
	restoreExport(a.t, a.db(1), file)
	a.remember(1)
	return nil
}

func (a *archived) notice(id uint64) string { return a.db(id).Member().Status().Notice }
