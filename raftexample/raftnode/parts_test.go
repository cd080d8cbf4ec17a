package raftnode

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/testing/protocmp"
	"pgregory.net/rapid"

	"github.com/raft/raft"
	"github.com/raft/raft/raftexample/kvstore"
	"github.com/raft/raft/raftpb"
)

// saved is the state of a storage after some writes.
type saved struct {
	hard *raftpb.HardState
	log  []*raftpb.Entry
	mark uint64
}

func (s *saved) save(rd raft.Ready) {
	if rd.Snapshot != nil {
		s.log = nil
	}
	if len(rd.Entries) > 0 {
		var kept []*raftpb.Entry
		for _, e := range s.log {
			if e.Index < rd.Entries[0].Index {
				kept = append(kept, e)
			}
		}
		s.log = append(kept, rd.Entries...)
	}
	if rd.HardState != nil {
		s.hard = rd.HardState
	}
	s.mark = rd.Mark
}

// drawReadies draws Readys that raft could return. Their entries follow the log or replace its end.
func drawReadies(t *rapid.T) []raft.Ready {
	var rds []raft.Ready
	last, snapshots := uint64(0), uint64(0)
	for range rapid.IntRange(0, 20).Draw(t, "readies") {
		rd := raft.Ready{Mark: uint64(len(rds) + 1)}
		if rapid.IntRange(0, 9).Draw(t, "snapshot") == 0 {
			last += 5
			snapshots = last
			rd.Snapshot = &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: last, Term: 1}}
			rd.MustSync = true
		}
		if n := rapid.IntRange(0, 4).Draw(t, "entries"); n > 0 {
			from := rapid.Uint64Range(snapshots+1, last+1).Draw(t, "from")
			for i := range uint64(n) {
				rd.Entries = append(rd.Entries, &raftpb.Entry{Index: from + i, Term: rd.Mark})
			}
			last = from + uint64(n) - 1
			rd.MustSync = true
		}
		if rapid.Bool().Draw(t, "hard") {
			rd.HardState = &raftpb.HardState{Term: rd.Mark}
		}
		rds = append(rds, rd)
	}
	return rds
}

// writesOf returns a write for each Ready, with a channel that reports the end of the write.
func writesOf(rds ...raft.Ready) (writes []write) {
	for _, rd := range rds {
		writes = append(writes, write{Ready: rd, saved: []chan<- struct{}{make(chan struct{})}})
	}
	return writes
}

func TestMergedWritesEqualSingleWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rds := drawReadies(t)
		var one, all saved
		sync, syncMerged, snapshots := false, false, 0
		before := make([]int, len(rds))
		for i, rd := range rds {
			one.save(rd)
			sync = sync || rd.MustSync
			before[i] = len(rd.Entries)
			if rd.Snapshot != nil {
				snapshots++
			}
		}
		merged := mergeWrites(writesOf(rds...))
		waiting := 0
		for _, w := range merged {
			all.save(w.Ready)
			syncMerged = syncMerged || w.MustSync
			waiting += len(w.saved)
		}
		require.Equal(t, len(rds), waiting, "each waiting call must get a result")
		diff := cmp.Diff(one, all, cmp.AllowUnexported(saved{}), protocmp.Transform())
		require.Empty(t, diff)
		require.Equal(t, sync, syncMerged, "the merged writes must keep MustSync")
		require.LessOrEqual(t, len(merged), 1+2*snapshots, "only snapshots separate writes")
		for i, rd := range rds {
			require.Len(t, rd.Entries, before[i], "merging must not change a Ready")
		}
	})
}

func TestMergedWritesShareNoArrays(t *testing.T) {
	array := []*raftpb.Entry{{Index: 1, Term: 1}, {Index: 2, Term: 1}, {Index: 3, Term: 1}}
	merged := mergeWrites(writesOf(
		raft.Ready{Entries: array[:2]},
		raft.Ready{Entries: []*raftpb.Entry{{Index: 2, Term: 2}}},
	))
	require.Len(t, merged, 1)
	require.EqualValues(t, 2, merged[0].Entries[1].Term)
	require.EqualValues(t, 1, array[1].Term, "merging must not change the shared array")
	require.EqualValues(t, 1, array[2].Term, "merging must not change the shared array")
}

// The entries of several Readys may share an array, so merging must not write to that array.
func TestMergedItemsShareNoArrays(t *testing.T) {
	const n = 20
	array := make([]*raftpb.Entry, n)
	for i := range array {
		array[i] = &raftpb.Entry{Index: uint64(i + 1)}
	}
	for first := range n {
		var items []applyItem
		for i := range n {
			items = append(items, applyItem{entries: array[(first+i)%n : (first+i)%n+1]})
		}
		merged := mergeItems(items)
		require.Len(t, merged, 1)
		for i, e := range merged[0].entries {
			require.EqualValues(t, (first+i)%n+1, e.Index)
		}
		for i, e := range array {
			require.EqualValues(t, i+1, e.Index, "merging must not change the shared array")
		}
	}
}

// When many writes are merged, their entries must be copied only a few times, not once per write.
func TestMergedWritesAllocateLittle(t *testing.T) {
	const n = 256
	writes := make([]write, n)
	items := make([]applyItem, n)
	for i := range n {
		e := []*raftpb.Entry{{Index: uint64(i + 1)}}
		writes[i] = write{Ready: raft.Ready{Entries: e}}
		items[i] = applyItem{entries: e}
	}
	require.Less(t, testing.AllocsPerRun(10, func() { mergeWrites(writes) }), 30.0)
	require.Less(t, testing.AllocsPerRun(10, func() { mergeItems(slices.Clone(items)) }), 30.0)
}

func TestMergedWritesAreLimited(t *testing.T) {
	big := func(index uint64) raft.Ready {
		return raft.Ready{Entries: []*raftpb.Entry{{Index: index, Data: make([]byte, maxMergedBytes/2+1)}}}
	}
	require.Len(t, mergeWrites(writesOf(big(1), big(2), big(3))), 3)
}

func TestWaitersEndWithTheirTerm(t *testing.T) {
	id := kvstore.RequestID{Member: 1, Seq: 1}
	type event func(w *waiters)
	applied := func(term uint64) event { return func(w *waiters) { w.resolve(nil, term) } }
	snapshot := func(term uint64) event { return func(w *waiters) { w.snapshotInstalled(term) } }
	removed := func(term uint64) event { return func(w *waiters) { w.leave(term) } }
	own := func(w *waiters) { w.resolve([]kvstore.Result{{ID: id}}, 4) }
	for _, tt := range []struct {
		name string
		then []event // what happens to a request that was proposed in term 3
		want error
		ends bool
	}{
		{"an entry of an earlier term does not end the wait", []event{applied(2)}, nil, false},
		{"another entry of its own term does not end the wait", []event{applied(3)}, nil, false},
		{"an entry of a later term shows that it is lost", []event{applied(4)}, errLost, true},
		{"its entry is applied first", []event{own}, nil, true},
		{"a snapshot of an earlier term does not contain it", []event{snapshot(2), applied(4)}, errLost, true},
		{"a snapshot of its own term, or a later entry, may contain it", []event{snapshot(3)}, nil, false},
		{"a snapshot of its own term, and then a later term: it may be in the snapshot", []event{snapshot(3), applied(4)}, errMaybeInSnapshot, true},
		{"its entry follows the snapshot", []event{snapshot(3), own}, nil, true},
		{"a snapshot of a later term may contain it", []event{snapshot(4)}, errMaybeInSnapshot, true},
		{"this member is removed in its term", []event{removed(3)}, errLeft, true},
		{"this member is removed in an earlier term", []event{removed(2)}, nil, false},
		{"this member is removed, and a snapshot may contain it", []event{snapshot(3), removed(3)}, nil, false},
	} {
		w := newWaiters()
		ended := w.add(id, 3, 0)
		for _, happens := range tt.then {
			happens(w)
		}
		require.Equal(t, tt.ends, len(ended) == 1, tt.name)
		if tt.ends {
			require.Equal(t, tt.want, (<-ended).err, tt.name)
		}
		require.Equal(t, !tt.ends, w.remove(id), tt.name)
	}
	w := newWaiters()
	ended := w.add(id, 0, 0)
	w.resolve(nil, 9)
	require.Empty(t, ended, "a request that is not bound to a term cannot be lost")
	require.Equal(t, errLost, (<-w.add(id, 8, 0)).err, "the term of this request is over")
}

func TestCompactionSections(t *testing.T) {
	type step struct{ index, size, want uint64 }
	for _, tt := range []struct {
		name               string
		maxEntries, maxLen uint64
		steps              []step
	}{
		{"by entries: the log keeps the last complete section", 2, 1 << 30,
			[]step{{1, 0, 0}, {2, 0, 0}, {3, 0, 0}, {4, 0, 2}, {5, 0, 0}, {6, 0, 4}}},
		{"by bytes: a large entry is a section", 100, 10,
			[]step{{1, 9, 0}, {2, 9, 0}, {3, 1, 0}, {4, 50, 2}, {5, 50, 4}, {6, 9, 0}, {7, 1, 5}}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			trim := &trimmer{maxEntries: tt.maxEntries, maxBytes: tt.maxLen}
			for _, s := range tt.steps {
				c, due := trim.add(s.index, s.size)
				require.Equal(t, cut{soft: s.want}, c, "index %d", s.index)
				require.Equal(t, s.want > 0, due, "index %d", s.index)
			}
		})
	}
	t.Run("sections before a snapshot are forgotten", func(t *testing.T) {
		trim := &trimmer{maxEntries: 2, maxBytes: 1 << 30}
		for index := range uint64(5) {
			trim.add(index+1, 0)
		}
		trim.reset(100)
		_, due := trim.add(101, 0)
		require.False(t, due)
		c, due := trim.add(102, 0)
		require.True(t, due)
		require.Equal(t, cut{soft: 100}, c)
	})
	t.Run("the number of sections is limited", func(t *testing.T) {
		trim := &trimmer{maxEntries: 1, maxBytes: 1 << 30}
		for index := uint64(1); index <= 100; index++ {
			c, _ := trim.add(index, 0)
			require.Equal(t, index-1, c.soft)
			require.Equal(t, max(index, keptSections)-keptSections, c.hard)
			require.LessOrEqual(t, len(trim.ends), keptSections)
		}
	})
}

func TestCompactionKeepsLogForFollowers(t *testing.T) {
	peer := func(match, pending uint64, active bool) raft.PeerStatus {
		return raft.PeerStatus{ID: 2, Match: match, PendingSnapshot: pending, RecentActive: active}
	}
	self := raft.PeerStatus{ID: 1, Match: 0, RecentActive: true}
	for _, tt := range []struct {
		name string
		cut  cut
		peer raft.PeerStatus
		want uint64
	}{
		{"a follower that is up to date", cut{soft: 50, hard: 10}, peer(60, 0, true), 50},
		{"a follower that is behind", cut{soft: 50, hard: 10}, peer(30, 0, true), 30},
		{"a follower that is far behind", cut{soft: 50, hard: 10}, peer(5, 0, true), 10},
		{"a follower that gets a snapshot", cut{soft: 50, hard: 10}, peer(0, 40, true), 40},
		{"a follower that is down", cut{soft: 50, hard: 10}, peer(5, 0, false), 50},
		{"a follower with an empty log", cut{soft: 50}, peer(0, 0, true), 0},
	} {
		st := raft.Status{BasicStatus: raft.BasicStatus{ID: 1}, Progress: []raft.PeerStatus{self, tt.peer}}
		require.Equal(t, tt.want, tt.cut.within(st), tt.name)
		require.Equal(t, tt.cut.soft, tt.cut.within(raft.Status{BasicStatus: raft.BasicStatus{ID: 2}}),
			"a follower does not keep entries for other followers")
	}
}

func TestLeaderWatch(t *testing.T) {
	w := newLeaderWatch(9)
	first := w.now()
	require.Equal(t, raft.None, first.id)
	w.set(raft.None, 0)
	select {
	case <-first.changed:
		require.Fail(t, "the leader has not changed")
	default:
	}
	w.set(3, 1)
	<-first.changed
	second := w.now()
	require.EqualValues(t, 3, second.id)
	w.set(3, 2)
	<-second.changed
}

func withPeers(t *testing.T, test func(t *testing.T, f *fakeTransport, p *peers)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFakeTransport()
		p := newPeers(1, f, time.Second, slog.New(slog.DiscardHandler))
		defer p.stop()
		test(t, f, p)
	})
}

func TestPeersForgetStrangers(t *testing.T) {
	withPeers(t, func(t *testing.T, f *fakeTransport, p *peers) {
		p.update([]kvstore.Member{{ID: 2, URL: "http://a"}, {ID: 3, URL: "http://b"}})
		p.update([]kvstore.Member{{ID: 2, URL: "http://a"}})
		require.NoError(t, f.AddPeer(9, "http://stranger"))
		for id := range f.peers {
			p.forget(id)
		}
		require.Equal(t, map[uint64]string{2: "http://a", 3: "http://b"}, f.peers, "3 stays a peer for a while, so that it learns of its removal")
	})
}

func TestPeersFollowMembership(t *testing.T) {
	withPeers(t, func(t *testing.T, f *fakeTransport, p *peers) {
		require.NoError(t, p.contact(1, "http://self"))
		require.NoError(t, p.contact(9, "http://contact"))
		p.update([]kvstore.Member{{ID: 1, URL: "http://self"}, {ID: 2, URL: "http://a"}, {ID: 3, URL: "http://b"}})
		require.Equal(t, map[uint64]string{2: "http://a", 3: "http://b", 9: "http://contact"}, f.peers,
			"this member is not its own peer; the given contact stays")

		p.update([]kvstore.Member{{ID: 1, URL: "http://self"}, {ID: 2, URL: "http://moved"}})
		require.Equal(t, map[uint64]string{2: "http://moved", 3: "http://b", 9: "http://contact"}, f.peers,
			"a removed member stays a peer until it has had time to learn of its removal")
		require.False(t, p.wasRemoved(3))
		time.Sleep(time.Second)
		synctest.Wait()
		require.Equal(t, map[uint64]string{2: "http://moved", 9: "http://contact"}, f.peers)
		require.True(t, p.wasRemoved(3))
		require.False(t, p.wasRemoved(2))
	})
}

func TestPeersAddedAgain(t *testing.T) {
	withPeers(t, func(t *testing.T, f *fakeTransport, p *peers) {
		both := []kvstore.Member{{ID: 2, URL: "http://a"}, {ID: 3, URL: "http://b"}}
		p.update(both)
		p.update(both[:1])
		time.Sleep(time.Second / 2)
		p.update(both)
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Equal(t, map[uint64]string{2: "http://a", 3: "http://b"}, f.peers)
		require.False(t, p.wasRemoved(3))

		p.update(both[:1])
		time.Sleep(time.Minute)
		synctest.Wait()
		require.True(t, p.wasRemoved(3))
		p.update(both)
		require.False(t, p.wasRemoved(3), "a member that was added again does not count as removed")
		require.Equal(t, "http://b", f.peers[3])
	})
}

func TestPeersAfterStop(t *testing.T) {
	withPeers(t, func(t *testing.T, f *fakeTransport, p *peers) {
		p.update([]kvstore.Member{{ID: 2, URL: "http://a"}})
		p.update(nil)
		p.stop()
		time.Sleep(time.Minute)
		synctest.Wait()
		require.Equal(t, map[uint64]string{2: "http://a"}, f.peers)
	})
}

func TestPeerURLs(t *testing.T) {
	for _, url := range []string{
		"http://10.0.0.1:12379", "https://host.example:1", "http://[::1]:12379", "http://h:65535",
		"http://10.0.0.0:1", "http://0x0a:1",
	} {
		require.NoError(t, CheckPeerURL(url), url)
	}
	for _, url := range []string{
		"", "10.0.0.1:12379", "ftp://h:1", "http://10.0.0.1", "http://:12379",
		"http://h:\x00", "http://h:65536", "http://h:0",
		"http://h:1/", "http://h:1/path", "http://h:1?q=1", "http://h:1#f", "http://user@h:1",
		"http://0.0.0.0:1", "http://0:1", "http://0x0:1", "http://*:1",
		"http://[::]:1", "http://[::ffff:0.0.0.0]:1", "http://[::%25eth0]:1",
	} {
		require.ErrorIs(t, CheckPeerURL(url), ErrInvalid, url)
	}
}

func TestYieldIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		times, takes := 0, maxYield
		c := newCourtesy()
		c.yield = func() {
			times++
			time.Sleep(takes)
		}
		for range 10 {
			c.letOthersRun()
		}
		require.Equal(t, 10, times)

		takes = 20 * time.Millisecond
		start := time.Now()
		for time.Since(start) < 4*time.Second {
			c.letOthersRun()
			time.Sleep(time.Millisecond)
		}
		require.Equal(t, 10+10, times, "the loop yields for at most a twentieth of the time")
	})
}

func TestStatsRoundTrips(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trips := newTrips()
		beat := []*raftpb.Message{{Type: raftpb.MsgApp, To: 3}, {Type: raftpb.MsgHeartbeat, To: 2}}
		answer := &raftpb.Message{Type: raftpb.MsgHeartbeatResp, From: 2}
		trips.end(answer)
		require.Zero(t, trips.roundTrip(2), "there was no heartbeat to answer")
		trips.begin(beat)
		time.Sleep(3 * time.Millisecond)
		trips.end(&raftpb.Message{Type: raftpb.MsgAppResp, From: 2})
		require.Zero(t, trips.roundTrip(2), "this is no answer to a heartbeat")
		trips.end(answer)
		require.Equal(t, 3*time.Millisecond, trips.roundTrip(2))
		require.Zero(t, trips.roundTrip(3))

		trips.begin(beat)
		time.Sleep(time.Millisecond)
		require.Equal(t, 3*time.Millisecond, trips.roundTrip(2), "the last round trip counts until the next one takes longer")
		time.Sleep(time.Second)
		trips.begin(beat)
		require.Equal(t, 1001*time.Millisecond, trips.roundTrip(2), "the answer has been missing for this time")
		trips.end(answer)
		trips.end(answer)
		require.Equal(t, 1001*time.Millisecond, trips.roundTrip(2))
		trips.reset()
		require.Zero(t, trips.roundTrip(2))
	})
}

func TestStatsLeaderChanges(t *testing.T) {
	w := newLeaderWatch(9)
	for _, id := range []uint64{1, raft.None, 1, 2, raft.None, 1} {
		w.set(id, 1)
	}
	require.EqualValues(t, 3, w.now().changes, "a leader that leads again is no new leader")
}

type observer struct{ saved, synced, applied atomic.Int64 }

func (o *observer) Saved(_ time.Duration, synced bool) {
	o.saved.Add(1)
	if synced {
		o.synced.Add(1)
	}
}

func (o *observer) Applied(_ time.Duration, entries int) { o.applied.Add(int64(entries)) }

func TestStatsCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &observer{}
		b := newBench(t, Config{Observer: o})
		b.handle(raft.Ready{Entries: entries(1, 3), MustSync: true})
		b.handle(raft.Ready{CommittedEntries: entries(1, 3)})
		require.EqualValues(t, 1, o.saved.Load())
		require.EqualValues(t, 1, o.synced.Load())
		require.EqualValues(t, 3, o.applied.Load())

		require.Error(t, b.Put(t.Context(), "a", nil))
		_, _, err := b.Get(t.Context(), "a")
		require.Error(t, err)
		b.raft.read = func(context.Context) (uint64, error) { return 3, nil }
		_, _, err = b.Get(t.Context(), "a")
		require.NoError(t, err)
		b.raft.propose = func(context.Context, uint64, []byte) error { return nil }
		go func() { _ = b.Put(t.Context(), "a", nil) }()
		synctest.Wait()
		require.Equal(t, Stats{Proposals: 1, ProposalsFailed: 1, ProposalsPending: 1, Reads: 2, ReadsFailed: 1}, b.Stats())
	})
}
