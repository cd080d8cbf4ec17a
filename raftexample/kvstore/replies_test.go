package kvstore

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

// attempt returns an entry that puts a key, with an idempotency key.
func attempt(idempotency, key string) *raftpb.Entry {
	return encode(Command{
		Op: OpPut, ID: RequestID{Member: 1, Seq: 1}, Key: []byte(key), Value: []byte("v"), Idempotency: []byte(idempotency),
	})
}

// conditional returns an entry with a condition. The idempotency key may be empty.
func conditional(op Op, key string, c api.Condition, idempotency string) *raftpb.Entry {
	return encode(Command{Op: op, ID: RequestID{Member: 1, Seq: 1}, Key: []byte(key), If: c, Idempotency: []byte(idempotency)})
}

func TestRetryReturnsFirstResult(t *testing.T) {
	id := RequestID{1, 1}
	one, two := put(0, "a", "1"), put(0, "a", "2")
	create := conditional(OpPut, "a", api.Condition{Kind: api.IfAbsent}, "id")
	remove := conditional(OpDelete, "a", api.Condition{}, "id")
	told := encode(Command{Op: OpPut, ID: id, Key: []byte("a"), Idempotency: []byte("id"), TellCreated: true})
	tooLate := Result{ID: id, Index: 2, Err: &ConditionError{Revision: 1}}
	for _, c := range []struct {
		name                     string
		before, request, between *raftpb.Entry // applied in this order, then the request again; nil entries are skipped
		first                    Result
		value                    string
	}{
		{"a put", nil, attempt("id", "a"), two, Result{ID: id, Index: 1}, "2@2"},
		{"a delete", one, remove, two, Result{ID: id, Index: 2, Deleted: true}, "2@3"},
		{"a delete of a missing key", nil, remove, two, Result{ID: id, Index: 1}, "2@2"},
		{"a create", nil, create, nil, Result{ID: id, Index: 1}, "@1"},
		{"a create of an existing key", one, create, del(0, "a"), tooLate, "-"},
		{"a put that reports a new key", nil, told, nil, Result{ID: id, Index: 1, Created: true}, "@1"},
		{"a put that reports that the key existed", one, told, nil, Result{ID: id, Index: 2}, "@2"},
	} {
		for _, together := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, together %t", c.name, together), func(t *testing.T) {
				m := newMachine(t)
				if c.before != nil {
					m.apply(c.before)
				}
				all := []*raftpb.Entry{c.request, c.request}
				if c.between != nil {
					all = slices.Insert(all, 1, c.between)
				}
				var results []Result
				if together {
					results = m.apply(all...)
				} else {
					for _, e := range all {
						results = append(results, m.apply(e)...)
					}
				}
				again := c.first
				again.Repeated = true
				require.Equal(t, []Result{c.first, again}, []Result{results[0], results[len(results)-1]})
				require.Equal(t, c.value, m.value("a"))
			})
		}
	}
}

func TestIdempotencyKeyOfOtherRequest(t *testing.T) {
	m := newMachine(t)
	m.apply(attempt("id", "a"))
	for name, e := range map[string]*raftpb.Entry{
		"another key":       attempt("id", "b"),
		"another value":     conditional(OpPut, "a", api.Condition{}, "id"),
		"another operation": conditional(OpDelete, "a", api.Condition{}, "id"),
		"another condition": conditional(OpPut, "a", api.Condition{Kind: api.IfPresent}, "id"),
	} {
		results := m.apply(e)
		require.Len(t, results, 1, name)
		require.ErrorIs(t, results[0].Err, ErrIdempotencyReuse, name)
		require.False(t, results[0].Repeated, name)
	}
	require.Equal(t, "v@1", m.value("a"))
	require.Equal(t, "-", m.value("b"))
}

func TestIdempotencyKeysAreLimited(t *testing.T) {
	for _, batch := range []int{1, 3, 1000} {
		m := newMachine(t)
		m.maxReplies = 300
		apply := func(from, to int) (repeated int) {
			t.Helper()
			for from < to {
				var entries []*raftpb.Entry
				for ; from < to && len(entries) < batch; from++ {
					entries = append(entries, attempt(fmt.Sprint("id ", from), "a"))
				}
				for _, res := range m.apply(entries...) {
					if res.Repeated {
						repeated++
					}
				}
			}
			return repeated
		}
		require.Zero(t, apply(0, 1000))
		require.Equal(t, 300, apply(700, 1000), "the last idempotency keys are known, in batches of %d", batch)
		require.Zero(t, apply(699, 700), "the key before them was forgotten")
		require.Zero(t, apply(700, 701), "applying it again made the store forget the next one")
		require.Equal(t, 298, apply(702, 1000))
		kinds := m.kinds()
		require.Equal(t, map[byte]int{kindData: 1, kindReply: 300, kindReplyOrder: 300, kindReplyCount: 1}, kinds)
	}
}

// kinds returns the number of records of each kind.
func (m *machine) kinds() map[byte]int {
	m.t.Helper()
	kinds := map[byte]int{}
	require.NoError(m.t, m.st.Scan(nil, nil, func(key, _ []byte) (bool, error) {
		kinds[key[0]]++
		return true, nil
	}))
	return kinds
}

func TestRetryAfterSnapshot(t *testing.T) {
	from, to := newMachine(t), newMachine(t)
	from.maxReplies, to.maxReplies = 2, 2
	from.apply(confChange(0), attempt("one", "a"), attempt("two", "b"), attempt("three", "c"))
	to.apply(attempt("replaced", "a")) // loads the known idempotency keys into memory; the snapshot must replace them
	meta, stream := from.stream()
	require.NoError(t, to.ReceiveSnapshot(meta, bytes.NewReader(stream)))
	require.NoError(t, to.install(meta))
	for _, m := range []*machine{from, to} {
		results := m.apply(attempt("three", "c"), attempt("four", "d"), attempt("two", "b"))
		require.Empty(t, m.apply(attempt("replaced", "a"))[0].Err, "the snapshot replaced this key")
		require.True(t, results[0].Repeated)
		require.EqualValues(t, 4, results[0].Index)
		require.False(t, results[2].Repeated, "the fourth key made the store forget this one")
	}
	_, one := from.stream()
	_, other := to.stream()
	require.True(t, bytes.Equal(one, other), "the streams differ")
}

func TestConditionIsCheckedWhenApplied(t *testing.T) {
	is := func(revision uint64) api.Condition { return api.Condition{Kind: api.IfRevision, Revision: revision} }
	m := newMachine(t)
	results := m.apply(
		conditional(OpPut, "a", is(1), ""),                                 // entry 1 fails: the key does not exist
		conditional(OpPut, "a", api.Condition{Kind: api.IfPresent}, ""),    // entry 2 fails: the key does not exist
		conditional(OpPut, "a", api.Condition{Kind: api.IfAbsent}, ""),     // entry 3 creates the key
		conditional(OpPut, "a", api.Condition{Kind: api.IfAbsent}, ""),     // entry 4 fails: the key exists
		conditional(OpPut, "a", is(3), ""),                                 // entry 5 changes the key
		conditional(OpPut, "a", is(3), ""),                                 // entry 6 fails: the key has revision 5
		conditional(OpDelete, "a", is(3), ""),                              // entry 7 fails: the key has revision 5
		conditional(OpDelete, "a", is(5), ""),                              // entry 8 deletes the key
		conditional(OpDelete, "a", is(5), ""),                              // entry 9 fails: the key is deleted
		conditional(OpPut, "a", api.Condition{Kind: api.IfRevision}, ""),   // entry 10 fails: no key has revision 0
		conditional(OpDelete, "a", api.Condition{Kind: api.IfPresent}, ""), // entry 11 fails: the key is deleted
		conditional(OpDelete, "b", api.Condition{Kind: api.IfAbsent}, ""),  // entry 12 succeeds, but there is nothing to delete
	)
	want := map[int]uint64{1: 0, 2: 0, 4: 3, 6: 5, 7: 5, 9: 0, 10: 0, 11: 0}
	require.Len(t, results, 12)
	for i, res := range results {
		revision, fails := want[i+1]
		if !fails {
			require.NoError(t, res.Err, "entry %d", i+1)
			continue
		}
		require.ErrorIs(t, res.Err, ErrCondition, "entry %d", i+1)
		require.Equal(t, &ConditionError{Revision: revision}, res.Err, "entry %d", i+1)
	}
	require.Equal(t, "-", m.value("a"))
}

func TestListOrderAndLimits(t *testing.T) {
	m := newMachine(t)
	for i, key := range []string{"a", "b", "b\x00", "b/1", "b/2", "b\xff", "b\xff\xff", "c"} {
		m.apply(put(0, key, fmt.Sprint("value", i)))
	}
	for _, c := range []struct {
		name          string
		prefix, after string
		limit, bytes  int
		want          []string
		more          bool
	}{
		{"all", "", "", 100, 1000, []string{"a", "b", "b\x00", "b/1", "b/2", "b\xff", "b\xff\xff", "c"}, false},
		{"a prefix", "b", "", 100, 1000, []string{"b", "b\x00", "b/1", "b/2", "b\xff", "b\xff\xff"}, false},
		{"a prefix that ends with the last byte", "b\xff", "", 100, 1000, []string{"b\xff", "b\xff\xff"}, false},
		{"the first two", "b", "", 2, 1000, []string{"b", "b\x00"}, true},
		{"two keys after another key", "b", "b\x00", 2, 1000, []string{"b/1", "b/2"}, true},
		{"the last two", "b", "b/2", 2, 1000, []string{"b\xff", "b\xff\xff"}, false},
		{"after a missing key", "b", "b/1x", 1, 1000, []string{"b/2"}, true},
		{"after a key before the prefix", "b", "a", 1, 1000, []string{"b"}, true},
		{"after a key beyond the prefix", "b", "c", 1, 1000, nil, false},
		{"up to the limit of bytes", "", "", 100, 10, []string{"a", "b"}, true},
		{"nothing", "x", "", 100, 1000, nil, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			list, err := m.List(ListRequest{Prefix: []byte(c.prefix), After: []byte(c.after), Limit: c.limit, MaxBytes: c.bytes})
			require.NoError(t, err)
			var keys []string
			for _, item := range list.Items {
				keys = append(keys, string(item.Key))
				require.Equal(t, fmt.Sprintf("%s@%d", item.Data, item.Revision), m.value(string(item.Key)))
			}
			require.Equal(t, c.want, keys)
			require.Equal(t, c.more, list.More)
			require.Equal(t, m.Applied(), list.Applied)
		})
	}
	list := must.Do(m.List(ListRequest{Limit: 1, MaxBytes: 1, WithoutValues: true}))
	require.Equal(t, []api.Item{{Key: []byte("a"), Value: api.Value{Revision: 1}}}, list.Items)
}

// This program must be able to use a store that its first version wrote. The store in
// testdata/store-v1.tar.gz has the members, the deleted key "a", the key "b", and a committed entry
// that is not applied yet.
func TestUpgradeFromFirstVersion(t *testing.T) {
	dir := t.TempDir()
	unpack(t, filepath.Join("testdata", "store-v1.tar.gz"), dir)
	st := must.Do(storage.Open(storage.Options{Dir: filepath.Join(dir, "v1"), ClusterID: 1, MemberID: 1}))
	m := &machine{Store: New(st), t: t, st: st}
	require.Equal(t, "two@3", m.value("b"))
	require.Equal(t, "-", m.value("a"))
	must.Do(m.Apply(must.Do(st.Entries(5, 6, 1<<20)), m.applyConf))
	require.Equal(t, "not applied@5", m.value("c"))

	m.apply(attempt("id", "d"))
	require.True(t, m.apply(attempt("id", "d"))[0].Repeated)
	require.NoError(t, st.Close())
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f := must.Do(os.Open(archive))
	defer f.Close() //nolint:errcheck // the file was only read
	for files := tar.NewReader(must.Do(gzip.NewReader(f))); ; {
		head, err := files.Next()
		if err == io.EOF {
			return
		}
		require.NoError(t, err)
		path := filepath.Join(dir, head.Name)
		if head.FileInfo().IsDir() {
			require.NoError(t, os.MkdirAll(path, 0o755))
			continue
		}
		require.NoError(t, os.WriteFile(path, must.Do(io.ReadAll(files)), 0o644))
	}
}
