package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftexample/internal/must"
)

// patience is how long a test waits for a condition.
const patience = time.Minute

func TestMain(m *testing.M) {
	if spec := os.Getenv(asMember); spec != "" {
		os.Exit(beMember(spec, os.Stdin))
	}
	os.Exit(m.Run())
}

// chaos runs the program with limits that suit a busy machine. It returns the exit status and output.
func chaos(t *testing.T, args ...string) (status int, said string) {
	var out bytes.Buffer
	args = append([]string{"-seed", "1", "-for", "1s", "-clients", "32", "-pace", "50ms", "-limit", "30s"}, args...)
	status = runChaos(t.Context(), args, &out, &out)
	return status, out.String()
}

func TestChaosProxy(t *testing.T) {
	tier.Long(t)
	report := filepath.Join(t.TempDir(), "report")
	status, said := chaos(t, "-report", report, "-attacks",
		"kill two,kill all,pause,deaf,between two,failing fsync,no space,full file,flipped,wiped,rolling")
	require.Zero(t, status, said)
	require.Contains(t, said, "All promises were kept")
	require.Regexp(t, `[1-9]\d* operations sent in batches`, said)
	written := must.Do(os.ReadFile(report))
	require.Contains(t, said, string(written))
	require.Contains(t, string(written), "rolling replacement")
}

func TestChaosPacketLoss(t *testing.T) {
	tier.Long(t)
	n, err := newNamespaces()
	if n != nil {
		err = errors.Join(err, n.close())
	}
	if err != nil {
		ci.Missing(t, "network namespaces cannot be used: ", err)
	}
	status, said := chaos(t, "-network", "namespaces", "-attacks", "off for long,silent,rolling restart")
	require.Zero(t, status, said)
}

func TestChaosReportsBrokenPromise(t *testing.T) {
	dir := t.TempDir()
	// No cluster can recover within this limit, so the program must report a broken promise.
	status, said := chaos(t, "-dir", dir, "-attacks", "kill all", "-limit", "1ns")
	require.Equal(t, 1, status, said)
	require.Contains(t, said, "BROKEN")
	require.FileExists(t, filepath.Join(dir, "member-1.log"), "the logs of a failed run are kept")
}

func TestChaosMisuse(t *testing.T) {
	for args, says := range map[string]string{
		"-clients 0":            "positive",
		"something":             "no arguments",
		"-attacks earthquake":   "earthquake",
		"-network air":          "namespaces",
		"-for x":                "invalid value",
		"-limit 0s -attacks x,": "positive",
	} {
		var out bytes.Buffer
		require.Equal(t, 2, runChaos(t.Context(), strings.Fields(args), io.Discard, &out), args)
		require.Contains(t, out.String(), says)
	}
}

// op returns an operation. end == 0 means that the outcome is unknown.
func op(in access, out seen, call, end int64) porcupine.Operation {
	if in.key = "k"; end == 0 {
		out.unknown, end = true, math.MaxInt64
	}
	return porcupine.Operation{Input: in, Output: out, Call: call, Return: end}
}

func reads(value string, revision uint64, call int64) porcupine.Operation {
	return op(access{}, seen{value: value, revision: revision}, call, call+1)
}

func puts(value string, revision uint64, call, end int64) porcupine.Operation {
	return op(access{verb: put, value: value}, seen{revision: revision}, call, end)
}

func swaps(expected uint64, value string, out seen, call, end int64) porcupine.Operation {
	return op(access{verb: swap, value: value, expected: expected}, out, call, end)
}

func TestModelOfHistories(t *testing.T) {
	one, lost := puts("1", 5, 1, 2), puts("2", 0, 3, 0)
	two := puts("2", 6, 3, 4)
	refused := func(revision uint64) seen { return seen{refused: true, revision: revision} }
	deletes := op(access{verb: del}, seen{}, 5, 6)
	creates := func(out seen, call int64) porcupine.Operation {
		return op(access{verb: create, value: "new"}, out, call, call+1)
	}
	for _, tt := range []struct {
		name string
		ops  []porcupine.Operation
		ok   bool
	}{
		{"the last write is read", []porcupine.Operation{one, two, reads("2", 6, 5)}, true},
		{"a stale read", []porcupine.Operation{one, two, reads("1", 5, 5)}, false},
		{"a lost write", []porcupine.Operation{one, two, reads("", 0, 5)}, false},
		{"the revision of another write", []porcupine.Operation{one, two, reads("2", 5, 5)}, false},
		{"a revision below the previous one", []porcupine.Operation{two, puts("3", 4, 5, 6)}, false},
		{"a write of unknown outcome had no effect", []porcupine.Operation{one, lost, reads("1", 5, 5)}, true},
		{"a write of unknown outcome took effect", []porcupine.Operation{one, lost, reads("2", 6, 5)}, true},
		{"a write of unknown outcome took effect twice", []porcupine.Operation{
			one, lost, reads("2", 6, 5), puts("3", 7, 7, 8), reads("2", 9, 9),
		}, false},
		{"a value that was never written", []porcupine.Operation{one, lost, reads("3", 6, 5)}, false},
		{"a swap at the current revision", []porcupine.Operation{
			one, swaps(5, "2", seen{revision: 6}, 3, 4), reads("2", 6, 5),
		}, true},
		{"a swap at another revision", []porcupine.Operation{one, two, swaps(5, "3", seen{revision: 7}, 5, 6)}, false},
		{"a swap at an old revision is refused", []porcupine.Operation{one, two, swaps(5, "3", refused(6), 5, 6)}, true},
		{"a swap at the current revision is refused", []porcupine.Operation{one, swaps(5, "2", refused(5), 3, 4)}, false},
		{"two swaps succeed at one revision", []porcupine.Operation{
			one, swaps(5, "2", seen{revision: 6}, 3, 4), swaps(5, "3", seen{revision: 7}, 3, 4),
		}, false},
		{"a swap of unknown outcome", []porcupine.Operation{one, swaps(5, "2", seen{}, 3, 0), reads("2", 6, 5)}, true},
		{"a swap of unknown outcome took effect at an old revision", []porcupine.Operation{
			one, two, swaps(5, "3", seen{}, 5, 0), reads("3", 7, 7),
		}, false},
		{"a refusal has the revision of a write of unknown outcome", []porcupine.Operation{
			one, lost, swaps(5, "3", refused(6), 5, 6), swaps(5, "4", refused(8), 7, 8),
		}, false},
		{"a deleted key is not found", []porcupine.Operation{one, deletes, reads("", 0, 7)}, true},
		{"a deleted key is found", []porcupine.Operation{one, deletes, reads("1", 5, 7)}, false},
		{"a missing key is created", []porcupine.Operation{one, deletes, creates(seen{revision: 7}, 7)}, true},
		{"an existing key is created", []porcupine.Operation{one, creates(seen{revision: 7}, 7)}, false},
		{"the creation of an existing key is refused", []porcupine.Operation{one, creates(refused(5), 7)}, true},
	} {
		w := &clients{histories: map[string][]porcupine.Operation{"k": tt.ops}}
		v := w.check(patience)
		require.Equal(t, tt.ok, len(v.wrong) == 0, tt.name)
		require.Empty(t, v.undecided, tt.name)
		require.Contains(t, w.tell("k"), "(k, ")
	}
}

func TestModelOfLists(t *testing.T) {
	histories := map[string][]porcupine.Operation{
		"a": {puts("1", 5, 1, 2), reads("2", 7, 3)},
		"b": {puts("1", 6, 1, 2), op(access{verb: del}, seen{}, 3, 4)},
	}
	for _, tt := range []struct {
		name  string
		index uint64
		a, b  uint64
		ok    bool
	}{
		{"all keys at the index", 6, 5, 6, true},
		{"without a key that may be deleted", 6, 5, 0, true},
		{"without a later write", 5, 5, 0, true},
		{"with a later write", 6, 7, 6, false},
		{"with an old value of one key", 7, 5, 6, false},
		{"without an existing key", 6, 0, 6, false},
	} {
		w := &clients{histories: histories, lists: []list{{tt.index, map[string]uint64{"a": tt.a, "b": tt.b}}}}
		require.Equal(t, tt.ok, len(w.tornLists()) == 0, tt.name)
	}
}

func TestBatchRecordsNeighbour(t *testing.T) {
	in := access{key: "g1-0.c", verb: swap, value: "v", expected: 7}
	require.Equal(t, "g1-0.a", neighbourOf(in.key))
	rq := request{header: append(headerOf(in), "Idempotency-Key", "x"), neighbour: "g1-0.a"}
	require.Equal(t, `{"ops":[{"op":"put","key":"g1-0.c","value":"dg==","if_match":"7","idempotency_key":"x"},{"op":"get","key":"g1-0.a"}]}`,
		batchOf(in, rq))

	a := must.Do(firstOf(answer{status: 200, body: []byte(
		`{"results":[{"status":412,"revision":8,"code":"condition_failed","error":"no"},{"status":200,"value":"dg==","revision":3}]}`)}))
	require.Equal(t, "condition_failed", a.code)
	require.EqualValues(t, 8, a.revision)
	w := &clients{start: time.Now(), histories: map[string][]porcupine.Operation{}}
	w.recordNeighbour(porcupine.Operation{}, "g1-0.a", a)
	require.Equal(t, seen{value: "v", revision: 3}, w.histories["g1-0.a"][0].Output)

	for _, a := range []answer{
		{status: 404, code: "not_found"}, {status: 200, body: []byte("{}")}, {status: 200, body: []byte("no JSON")},
	} {
		require.Error(t, must.Fail(firstOf(a)), "this is no answer of a member: %+v", a)
	}
	a = must.Do(firstOf(answer{status: 503, code: "unavailable"}))
	require.Equal(t, "unavailable", a.code)
	w.recordNeighbour(porcupine.Operation{}, "g1-0.b", a)
	require.Empty(t, w.histories["g1-0.b"], "the neighbour was not read")
}

func TestWatchRecordsOperations(t *testing.T) {
	w := &clients{start: time.Now().Add(-time.Hour), histories: map[string][]porcupine.Operation{}}
	begun := w.now()
	stop := w.startWatch()
	w.record(porcupine.Operation{Call: begun - 1}, access{}, unserved, "said")
	w.record(porcupine.Operation{Call: w.now()}, access{verb: put}, unknownOutcome, "said")
	w.record(porcupine.Operation{Call: w.now()}, access{verb: put}, unserved, "said")
	w.record(porcupine.Operation{Call: w.now()}, access{}, unserved, "said")
	w.record(porcupine.Operation{Call: w.now()}, access{verb: put, once: true}, unknownOutcome, "said")
	w.record(porcupine.Operation{Call: w.now()}, access{verb: put, once: true}, unanswered, "EOF")
	w.record(porcupine.Operation{Call: w.now() - int64(time.Nanosecond)}, access{}, served, "said")
	v := stop()
	require.Equal(t, 1, v.failedReads)
	require.Equal(t, 3, v.failedWrites, "two with an unknown outcome, and one without effect")
	require.Equal(t, 1, v.unanswered)
	require.Equal(t, "said", v.said)
	require.Positive(t, v.slowestRead)
}

func TestWatchWaitsForOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &clients{start: time.Now(), histories: map[string][]porcupine.Operation{}}
		stop := w.startWatch()
		hang := func() {
			call, done := w.begin()
			time.Sleep(time.Minute)
			w.record(porcupine.Operation{Call: call}, access{}, served, "said")
			done()
		}
		go hang()
		time.Sleep(time.Second)
		time.AfterFunc(time.Second, hang) // stop() must not wait for this later operation
		require.Equal(t, time.Minute, stop().slowestRead)
		require.Equal(t, time.Minute, time.Since(w.start))
		time.Sleep(time.Minute) // let the second operation end
	})
}

func TestCourseJoinsEqualAnswers(t *testing.T) {
	var c attemptLog
	for range 3 {
		c.add("member 1: "+answer{body: []byte("connection refused")}.summary(), time.Millisecond)
		c.add("member 2: "+answer{status: 503, body: []byte("no leader\n")}.summary(), time.Second)
	}
	c.add("member 3: "+answer{status: 200, body: []byte("value")}.summary(), 2*time.Millisecond)
	require.Equal(t, "member 1: connection refused (3 times, 3ms), member 2: 503 no leader (3 times, 3s), member 3: 200 (2ms)", c.String())
}

// echo starts a server that returns every byte that it receives.
func echo(t *testing.T) string {
	listener := must.Do(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				_, _ = io.Copy(conn, conn)
				_ = conn.Close()
			}()
		}
	}()
	return listener.Addr().String()
}

// pairOf returns a network with two members, and a connection from member 1 to member 2. Member 2
// sends all bytes back. The function dial opens another such connection.
func pairOf(t *testing.T) (n *network, conn net.Conn, dial func() (net.Conn, error)) {
	t.Helper()
	n = newNetwork()
	t.Cleanup(func() { require.NoError(t, n.close()) })
	addr := echo(t)
	must.Do(n.join(2, addr))
	proxy := must.Do(n.join(1, "127.0.0.1:1"))
	dial = func() (net.Conn, error) {
		conn, err := dialThrough(proxy)(context.Background(), "tcp", addr)
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
		}
		return conn, err
	}
	conn = must.Do(dial())
	require.Equal(t, "hello", send(t, conn, "hello", patience))
	return n, conn, dial
}

// send writes text to conn, and returns the answer that arrives within the time limit.
func send(t *testing.T, conn net.Conn, text string, limit time.Duration) string {
	t.Helper()
	if _, err := io.WriteString(conn, text); err != nil {
		return ""
	}
	return receive(t, conn, len(text), limit)
}

func receive(t *testing.T, conn net.Conn, size int, limit time.Duration) string {
	t.Helper()
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(limit)))
	buf := make([]byte, size)
	n, _ := io.ReadFull(conn, buf)
	return string(buf[:n])
}

func TestNetworkSilentLink(t *testing.T) {
	for _, l := range []link{{1, 2}, {2, 1}} {
		n, conn, _ := pairOf(t)
		n.set(fault{silent: true}, l)
		require.Empty(t, send(t, conn, "silence", 50*time.Millisecond))
		n.heal()
		require.Equal(t, "silence", receive(t, conn, len("silence"), patience))
	}
}

func TestNetworkCutLink(t *testing.T) {
	n, conn, dial := pairOf(t)
	n.set(fault{cut: true}, link{2, 1})
	require.Empty(t, send(t, conn, "cut", patience), "the connection is closed")
	again := must.Do(dial())
	require.Empty(t, send(t, again, "cut", patience))
	n.heal()
	again = must.Do(dial())
	require.Equal(t, "healed", send(t, again, "healed", patience))
}

func TestNetworkSlowLink(t *testing.T) {
	n, conn, _ := pairOf(t)
	n.set(fault{delay: 30 * time.Millisecond}, link{1, 2}, link{2, 1})
	start := time.Now()
	require.Equal(t, "slow", send(t, conn, "slow", patience))
	require.GreaterOrEqual(t, time.Since(start), 60*time.Millisecond)
}

func TestStallsFindLongest(t *testing.T) {
	s := &stalls{}
	s.longest.Store(int64(shortStall - 1))
	require.Empty(t, s.String())
	s.longest.Store(int64(time.Second))
	require.Equal(t, "; the machine was slow: waking up and syncing a file took up to 1s", s.String())
	s.reset()
	require.Empty(t, s.String())
}

func TestStallsEnd(t *testing.T) {
	dir := t.TempDir()
	_, stop, err := watchStalls(dir)
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		looks, err := os.ReadFile(filepath.Join(dir, "probe"))
		return err == nil && bytes.Count(looks, []byte("\n")) > 2
	}, time.Minute, probePause)
	require.NoError(t, stop())
	_, _, err = watchStalls("/no/such/directory")
	require.Error(t, err)
}
