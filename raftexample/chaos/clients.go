package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
)

// The clients of a group use the same keys at the same time. A group changes its keys from time to
// time, because checking a long history would take too long.
const (
	groupSize = 8
	opsPerKey = 120
	// opAttempt limits one attempt. It exceeds the members' request timeout, so that a client still
	// gets the answer that reports such a timeout.
	opAttempt  = requestTimeout + 500*time.Millisecond
	opDeadline = 15 * time.Second
)

// names are the suffixes of keys. At any time, a group uses one key for each suffix, all with the
// same prefix.
var names = []string{".a", ".b", ".c"}

// clients use the cluster concurrently, and record its answers.
type clients struct {
	c     *cluster
	start time.Time
	wg    sync.WaitGroup
	end   context.CancelFunc

	mu        sync.Mutex
	histories map[string][]porcupine.Operation
	lists     []list
	uses      []int // the number of operations of each group of clients
	counts    counts
	watch     *watch
}

// counts are numbers of operations by outcome.
type counts struct {
	reads, writes int
	unserved      int // operations without effect
	unknown       int // writes that may have taken effect
	retried       int
	batched       int           // operations that were sent in batches
	slowest       time.Duration // the longest operation since clients.look was last called
	slowestEver   time.Duration
}

// watch records the operations that begin during an attack.
type watch struct {
	since, until              int64          // in ns since clients.start; until is MaxInt64 while recording
	open                      sync.WaitGroup // operations that have not ended
	slowestRead, slowestWrite time.Duration
	failedReads, failedWrites int    // a failed write had no effect, or its outcome is unknown
	unanswered                int    // writes that got no answer, and must not be sent again
	said                      string // the answer to the last failed operation
	readCourse, writeCourse   string // the attemptLog of the slowest read and of the slowest write
}

func startClients(c *cluster, n int, pace time.Duration, seed uint64) *clients {
	ctx, end := context.WithCancel(context.Background())
	w := &clients{
		c: c, start: time.Now(), end: end,
		histories: map[string][]porcupine.Operation{}, uses: make([]int, n/groupSize+1),
	}
	for id := range n {
		rng := rand.New(rand.NewPCG(seed, uint64(id)))
		w.wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				w.operate(id, i, rng)
				// An error means that ctx has ended, which the loop also checks.
				_ = notify.Sleep(ctx, time.Duration(rng.Int64N(int64(2*pace)+1)))
			}
		})
	}
	return w
}

// finish stops the clients, and waits until all operations have ended.
func (w *clients) finish() {
	w.end()
	w.wg.Wait()
}

func (w *clients) now() int64 { return time.Since(w.start).Nanoseconds() }

// prefixOf counts an operation of the group, and returns the prefix of the group's current keys.
// The prefix changes after about opsPerKey operations per key.
func (w *clients) prefixOf(group int) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.uses[group]++
	return fmt.Sprintf("g%d-%d", group, w.uses[group]/(opsPerKey*len(names)))
}

// operate performs one random operation.
func (w *clients) operate(client, i int, rng *rand.Rand) {
	prefix := w.prefixOf(client / groupSize)
	in := access{key: prefix + names[rng.IntN(len(names))], value: fmt.Sprintf("c%d-%d", client, i)}
	at := rng.IntN(1 << 20)
	switch draw := rng.IntN(20); {
	case draw < 8:
		in.value = ""
		w.access(client, in, at)
	case draw < 13:
		in.verb, in.once = put, draw == 8
		w.access(client, in, at)
	case draw < 17:
		w.compareAndSwap(client, in, at)
	case draw < 18:
		in.verb, in.value = del, ""
		w.access(client, in, at)
	default:
		w.listKeys(client, prefix, at)
	}
}

// compareAndSwap reads a key, and then writes it under the condition that it has not changed.
func (w *clients) compareAndSwap(client int, in access, at int) {
	read, outcome := w.access(client, access{key: in.key}, at)
	if outcome != served {
		return
	}
	in.verb, in.expected = swap, read.revision
	if read.value == "" {
		in.verb = create
	}
	w.access(client, in, at+1)
}

// access performs one operation and records it.
func (w *clients) access(client int, in access, first int) (seen, outcome) {
	call, done := w.begin()
	defer done()
	op := porcupine.Operation{ClientId: client, Input: in, Call: call}
	header := headerOf(in)
	if in.verb != get && !in.once {
		header = append(header, "Idempotency-Key", fmt.Sprintf("%d-%v-%s-%d", client, in.verb, in.key, w.start.UnixNano()+op.Call))
	}
	rq := request{methods[in.verb], "/kv/" + in.key, in.value, header, !in.once, ""}
	if first>>10%3 == 0 { // send a third of the operations in batches, using all members
		rq.neighbour = neighbourOf(in.key)
		rq.method, rq.path, rq.body = http.MethodPost, "/batch", batchOf(in, rq)
	}
	a, outcome := w.attempts(rq, first)
	if rq.neighbour != "" {
		w.recordNeighbour(op, rq.neighbour, a)
	}
	out := seen{revision: a.revision, refused: a.code == "condition_failed"}
	if in.verb == get && a.status == http.StatusOK {
		out.value = string(a.body)
	}
	op.Return, op.Output = w.now(), out
	if outcome != served {
		op.Return, op.Output = math.MaxInt64, seen{unknown: true}
	}
	w.record(op, in, outcome, a.attemptLog)
	return out, outcome
}

func headerOf(in access) []string {
	switch in.verb {
	case create:
		return []string{"If-None-Match", "*"}
	case swap:
		return []string{"If-Match", fmt.Sprintf("%q", strconv.FormatUint(in.expected, 10))}
	default:
		return nil
	}
}

// listKeys lists a group's keys. It records the answer twice: as one read in the history of each
// key, and as a whole list, which tornLists checks.
func (w *clients) listKeys(client int, prefix string, first int) {
	call, done := w.begin()
	defer done()
	a, outcome := w.attempts(request{http.MethodGet, "/kv/?values=true&prefix=" + prefix + ".", "", nil, true, ""}, first)
	op := porcupine.Operation{ClientId: client, Input: access{}, Call: call, Return: w.now()}
	var body api.ListBody
	if outcome == served {
		if err := json.Unmarshal(a.body, &body); err != nil || body.Next != "" {
			outcome = unserved // an invalid list counts as not served
		}
	}
	if outcome != served {
		w.record(op, access{}, outcome, a.attemptLog)
		return
	}
	shown, l := map[string]seen{}, list{index: body.Index, revisions: map[string]uint64{}}
	for _, item := range body.Keys {
		shown[item.Key] = seen{value: string(item.Value), revision: item.Revision}
	}
	for _, name := range names {
		key := prefix + name
		op.Input, op.Output = access{key: key}, shown[key]
		l.revisions[key] = shown[key].revision
		w.record(op, access{key: key}, served, a.attemptLog)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lists = append(w.lists, l)
}

type outcome int

const (
	served outcome = iota
	// unserved: the operation had no effect.
	unserved
	unknownOutcome
	// unanswered: there was no answer, so the outcome is unknown.
	unanswered
)

// request is an HTTP request. A client sends it to one member after the other until it is served.
type request struct {
	method, path, body string
	header             []string
	// repeatable: the request has an idempotency key or changes nothing, so it may be sent again.
	repeatable bool
	// neighbour is the key to read in the same batch, or "" if there is no batch.
	neighbour string
}

// attemptLog lists the members that got a request, and their answers. Repeated answers are merged.
type attemptLog []stage

type stage struct {
	said  string
	times int
	took  time.Duration // the total time
}

func (c *attemptLog) add(said string, took time.Duration) {
	i := slices.IndexFunc(*c, func(s stage) bool { return s.said == said })
	if i < 0 {
		i = len(*c)
		*c = append(*c, stage{said: said})
	}
	(*c)[i].times++
	(*c)[i].took += took
}

func (c attemptLog) String() string {
	var stages []string
	for _, s := range c {
		times := ""
		if s.times > 1 {
			times = fmt.Sprintf("%d times, ", s.times)
		}
		stages = append(stages, fmt.Sprintf("%s (%s%v)", s.said, times, s.took.Round(time.Millisecond)))
	}
	return strings.Join(stages, ", ")
}

// attempts sends the request to one member after the other until one serves it or the time is over.
// After an unknown outcome, only a repeatable request is sent again. out.attemptLog names the
// members that were tried, and their answers.
func (w *clients) attempts(rq request, first int) (out answer, _ outcome) {
	ctx, cancel := context.WithTimeout(context.Background(), opDeadline)
	defer cancel()
	last := unserved
	var way attemptLog
	defer func() { out.attemptLog = way.String() }()
	for i := first; ; i++ {
		nodes := w.c.all()
		n, start := nodes[i%len(nodes)], time.Now()
		a, now := w.attempt(ctx, n, rq)
		way.add(fmt.Sprintf("member %d: %s", n.spec.ID, a.summary()), time.Since(start))
		if now == served {
			return a, served
		}
		if now != unserved {
			last = now
		}
		if last != unserved && !rq.repeatable {
			return a, last
		}
		w.mu.Lock()
		w.counts.retried++
		w.mu.Unlock()
		if notify.Sleep(ctx, 20*time.Millisecond) != nil {
			return answer{}, last
		}
	}
}

func (w *clients) attempt(ctx context.Context, n *node, rq request) (answer, outcome) {
	ctx, cancel := context.WithTimeout(ctx, opAttempt)
	defer cancel()
	a, err := w.c.ask(ctx, n, rq.method, rq.path, rq.body, rq.header...)
	if rq.neighbour != "" && err == nil {
		a, err = firstOf(a)
	}
	switch {
	case errors.Is(err, errNotSent):
		return answer{body: []byte(err.Error())}, unserved
	case err != nil:
		return answer{body: []byte(err.Error())}, unanswered
	case a.status < 300, a.code == "condition_failed", a.code == "not_found" && (rq.method == http.MethodGet || rq.neighbour != ""):
		return a, served
	case a.code == "unavailable" || a.code == "not_leader":
		return a, unserved
	}
	return a, unknownOutcome
}

// record counts an operation. It also adds the operation to the history of its key, except for a
// read without a result, or a write that certainly was not executed.
func (w *clients) record(op porcupine.Operation, in access, o outcome, said string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	took := time.Duration(w.now() - op.Call)
	w.counts.slowest, w.counts.slowestEver = max(w.counts.slowest, took), max(w.counts.slowestEver, took)
	if v := w.watch; v != nil && op.Call >= v.since && op.Call < v.until {
		v.see(in, o, took, said)
	}
	switch {
	case o == unserved || o != served && in.verb == get:
		w.counts.unserved++
		return
	case o != served:
		w.counts.unknown++
	case in.verb != get:
		w.counts.writes++
	default:
		w.counts.reads++
	}
	w.histories[in.key] = append(w.histories[in.key], op)
}

func (v *watch) see(in access, o outcome, took time.Duration, said string) {
	write := in.verb != get
	switch {
	case !write && o != served:
		v.failedReads, v.said = v.failedReads+1, said
	case in.once && o == unanswered:
		// Even a clean shutdown closes the connections that the member has not accepted yet, so a
		// write may get no answer. The client hides this by sending the write again, but it must
		// not repeat this write. So the missing answer does not count as a failure.
		v.unanswered++
	case write && o != served:
		v.failedWrites, v.said = v.failedWrites+1, said
	case write && took > v.slowestWrite:
		v.slowestWrite, v.writeCourse = took, said
	case !write && took > v.slowestRead:
		v.slowestRead, v.readCourse = took, said
	}
}

// begin returns the start time of an operation. Call done after the operation is recorded.
func (w *clients) begin() (call int64, done func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	call = w.now()
	if v := w.watch; v != nil && call < v.until {
		v.open.Add(1)
		return call, v.open.Done
	}
	return call, func() {}
}

// startWatch starts to record operations, until stop is called. stop waits for the operations in
// progress, so that its result includes operations that hang.
func (w *clients) startWatch() (stop func() *watch) {
	w.mu.Lock()
	defer w.mu.Unlock()
	v := &watch{since: w.now(), until: math.MaxInt64}
	w.watch = v
	return func() *watch {
		w.mu.Lock()
		v.until = w.now()
		w.mu.Unlock()
		v.open.Wait()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.watch = nil
		return v
	}
}

// look returns the counts, and resets the slowest time.
func (w *clients) look() counts {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := w.counts
	w.counts.slowest = 0
	return out
}

// Some operations are sent in a batch, together with a read of a neighbour: another key that
// the group uses at the same time. In the history, these are two operations.

// neighbourOf returns the key with the same prefix and the next suffix in the list `names`.
func neighbourOf(key string) string {
	for i, name := range names {
		if prefix, ok := strings.CutSuffix(key, name); ok {
			return prefix + names[(i+1)%len(names)]
		}
	}
	panic("the key belongs to no group: " + key)
}

// batchOf returns the body of a batch with two operations: the given one, and a read of the key
// rq.neighbour.
func batchOf(in access, rq request) string {
	op := api.BatchOp{Op: api.BatchPut, Key: in.key, Value: []byte(in.value)}
	switch in.verb {
	case get:
		op.Op, op.Value = api.BatchGet, nil
	case del:
		op.Op, op.Value = api.BatchDelete, nil
	case create:
		op.IfNoneMatch = new("*")
	case swap:
		op.IfMatch = new(strconv.FormatUint(in.expected, 10))
	}
	for i := 0; i < len(rq.header); i += 2 {
		if rq.header[i] == "Idempotency-Key" {
			op.IdempotencyKey = &rq.header[i+1]
		}
	}
	body, err := json.Marshal(api.BatchBody{Ops: []api.BatchOp{op, {Op: api.BatchGet, Key: rq.neighbour}}})
	if err != nil {
		panic(err) // strings can always be encoded
	}
	return string(body)
}

// firstOf returns the result of the first operation in a batch, with the result of the second in
// answer.neighbour. If the whole batch was refused, firstOf returns the refusal.
func firstOf(a answer) (answer, error) {
	if a.status != http.StatusOK {
		if a.code == api.CodeNotFound {
			return a, errors.New("the member knows no batches")
		}
		return a, nil
	}
	var batch api.BatchAnswer
	if err := json.Unmarshal(a.body, &batch); err != nil {
		return a, err
	}
	if len(batch.Results) != 2 {
		return a, errors.New("the answer to a batch of two has another number of results")
	}
	r := batch.Results[0]
	first := answer{status: r.Status, code: r.Code, revision: r.Revision, body: r.Value, neighbour: &batch.Results[1]}
	if r.Error != "" {
		first.body = []byte(r.Error)
	}
	return first, nil
}

// recordNeighbour records the read that was sent in the same batch as op, if it was served.
func (w *clients) recordNeighbour(op porcupine.Operation, key string, a answer) {
	w.mu.Lock()
	w.counts.batched++
	w.mu.Unlock()
	if a.neighbour == nil || a.neighbour.Status != http.StatusOK && a.neighbour.Status != http.StatusNotFound {
		return
	}
	in := access{key: key}
	op.Input, op.Output = in, seen{value: string(a.neighbour.Value), revision: a.neighbour.Revision}
	op.Return = w.now()
	w.record(op, in, served, a.attemptLog)
}
