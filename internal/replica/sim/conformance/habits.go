package conformance

import (
	"context"
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime/metrics"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/replica"
)

// habits are the facts about a machine that decide which checks are safe.
type habits struct {
	// name is the name of the machine's type. home begins the paths of the packages that belong to it.
	name, home string
	// shared are the addresses that two new machines both refer to, such as that of a logger.
	shared map[uintptr]bool
	// omitted are the fields with the tag `json:"-"` that were seen so far.
	omitted map[string]bool
	// background: goroutines or timers of the machine run between its calls, and may use its fields.
	background bool
	// startsInNew: New starts goroutines. outlivesClose: some goroutines never end.
	startsInNew, outlivesClose bool
	// usesService: the machines share a channel or handle, which other goroutines may serve.
	usesService bool
	waiting     waiting
	// positioned and digests: the machine is a replica.Positioned, and a replica.Digester.
	positioned, digests bool
	// setByAt are the fields that hold the position.
	setByAt []string
	// digestWaits: Apply waits until the digest is written.
	digestWaits bool
	// scriptTime is how long it took to use the machine once in every way.
	scriptTime time.Duration
	// obstacle is a mistake that rules out all experiments, or nil.
	obstacle *finding
}

// Implements reports whether the machines of create are replica.Persistent, and whether they are an
// io.Closer. If M is an interface, only a value shows that, so it creates one below dir. It refuses a machine
// that replica.Open would refuse for its methods.
func Implements[C, M any](create func(dir string) M, dir string) (persistent, closes bool, err error) {
	var sample M
	isInterface := any(sample) == nil
	if isInterface {
		if dir, err = os.MkdirTemp(dir, "sample-"); err != nil {
			return false, false, fmt.Errorf("rafttest: cannot create a temporary directory for the state machines: %w; check that the directory for temporary files is writable and has space", err)
		}
		if err := recovered(func() error { sample = create(dir); return nil }); err != nil {
			return false, false, fmt.Errorf("rafttest: the function New, which creates the state machine, fails: %w; "+
				"your Machine.New must succeed in an empty directory", err)
		}
	}
	_, persistent = any(sample).(replica.Persistent)
	closer, closes := any(sample).(io.Closer)
	if isInterface && closes {
		_ = closer.Close() // its files are not used again
	}
	return persistent, closes, runner.CheckMethods[C](sample, runner.ExtrasOf[replica.Position, replica.DigestWriter])
}

// study finds out the habits of the machine, by using it once in every way.
func (t *Tester) study(s script) {
	h := &habits{shared: map[uintptr]bool{}, omitted: map[string]bool{}}
	watch := watchGoroutines()
	var a, b *instance
	watch.during(func() {
		a = t.start()
		a.orClose(func() { b = t.start() })
	})
	t.habits = h
	defer func() {
		a.close()
		b.close()
		h.outlivesClose = h.background && (!t.closes && watch.remain(0) || watch.remain(100*time.Millisecond))
	}()
	if isSame(reflect.ValueOf(a.machine), reflect.ValueOf(b.machine)) {
		b.closed = true
		h.obstacle = &finding{cause: sameMachine, example: fmt.Sprintf("two calls return the same %T", a.machine)}
		return
	}
	typ := reflect.TypeOf(a.machine)
	for typ.Kind() == reflect.Pointer {
		typ = typ.Elem()
	}
	h.name, _, _ = strings.Cut(typ.Name(), "[")
	h.home = homeOf(typ.PkgPath())
	h.startsInNew = watch.remain(0)
	h.background = h.startsInNew || h.hasTimer(typ, map[reflect.Type]bool{})
	if !h.background {
		h.findShared(addressable(reflect.ValueOf(a.machine)), addressable(reflect.ValueOf(b.machine)), 0)
	}
	_, h.positioned = a.machine.(replica.Positioned)
	_, h.digests = a.machine.(replica.Digester)
	var taken snapshot
	start := time.Now()
	watch.during(func() {
		a.applyAll(s.commands)
		a.read()
		taken = a.snapshot()
		t.large = len(taken.data) > largeSnapshot
		b.restore(taken)
	})
	h.scriptTime = time.Since(start)
	h.background = h.background || watch.remain(10*time.Millisecond)
	t.studyPosition()
	t.studyWaiting(s, taken)
}

// isSame reports whether two machines are one. Values without a size may share their address.
func isSame(a, b reflect.Value) bool {
	refers := a.Kind() == reflect.Map || a.Kind() == reflect.Pointer && a.Type().Elem().Size() > 0
	return refers && a.Type() == b.Type() && !a.IsNil() && a.Pointer() == b.Pointer()
}

// homeOf guesses the module of a package.
func homeOf(pkg string) string {
	parts := strings.Split(strings.TrimSuffix(pkg, "_test"), "/")
	switch {
	case !strings.Contains(parts[0], "."):
		return parts[0]
	case strings.HasPrefix(parts[0], "git") || parts[0] == "bitbucket.org":
		return strings.Join(parts[:min(3, len(parts))], "/") // host, owner and repository
	}
	return strings.Join(parts[:min(2, len(parts))], "/")
}

func (h *habits) owns(pkg string) bool { return homeOf(pkg) == h.home }

// hasTimer reports whether a type holds a timer, whose function may run at any time.
func (h *habits) hasTimer(typ reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[typ] {
		return false
	}
	if typ == reflect.TypeFor[time.Timer]() {
		return true
	}
	seen[typ] = true
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return h.hasTimer(typ.Elem(), seen)
	case reflect.Struct:
		for f := range typ.Fields() {
			visible := f.IsExported() || h.owns(f.PkgPath)
			if visible && h.hasTimer(f.Type, seen) {
				return true
			}
		}
	}
	return false
}

// findShared compares addressable values of two new machines.
func (h *habits) findShared(a, b reflect.Value, depth int) {
	switch kind := a.Kind(); {
	case depth > maxDepth/4:
	case kind == reflect.Struct:
		for i := range a.NumField() {
			if f := a.Type().Field(i); f.IsExported() || h.owns(f.PkgPath) {
				h.findShared(fieldOf(a, i), fieldOf(b, i), depth+1)
			}
		}
	case kind == reflect.Interface:
		if !a.IsNil() && !b.IsNil() && a.Elem().Type() == b.Elem().Type() {
			h.findShared(addressable(a.Elem()), addressable(b.Elem()), depth)
		}
	case kind != reflect.Pointer && kind != reflect.Map && kind != reflect.Chan: // not a reference that is followed
	case a.IsNil() || b.IsNil():
	case a.Pointer() == b.Pointer():
		h.shared[a.Pointer()] = true
		_, closer := a.Interface().(io.Closer)
		_, file := a.Interface().(*os.File)
		isConnection := closer && !file
		if kind == reflect.Chan || isConnection {
			h.usesService = true
		}
	case kind == reflect.Pointer:
		h.findShared(a.Elem(), b.Elem(), depth)
	}
}

// isShared reports whether v refers to memory that belongs to no single machine. h may be nil.
func (h *habits) isShared(v reflect.Value) bool {
	return h != nil && (v.Kind() == reflect.Pointer || v.Kind() == reflect.Map) && h.shared[v.Pointer()]
}

// goroutineWatch finds the goroutines that some calls have started, even while other tests run. It
// gives them a label of the profiler, which new goroutines inherit.
type goroutineWatch struct {
	label   string
	created uint64
}

var watches atomic.Uint64

func watchGoroutines() goroutineWatch {
	return goroutineWatch{label: "machine " + strconv.FormatUint(watches.Add(1), 10), created: goroutinesCreated()}
}

func goroutinesCreated() uint64 {
	sample := []metrics.Sample{{Name: "/sched/goroutines-created:goroutines"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func (w goroutineWatch) during(f func()) {
	pprof.Do(context.Background(), pprof.Labels("rafttest", w.label), func(context.Context) { f() })
}

// remain reports whether any of the goroutines still runs after the given time.
func (w goroutineWatch) remain(patience time.Duration) bool {
	if goroutinesCreated() == w.created {
		return false // the profile is much slower
	}
	for pause := 100 * time.Microsecond; ; pause *= 2 {
		var profile strings.Builder
		must(pprof.Lookup("goroutine").WriteTo(&profile, 1))
		if found := strings.Contains(profile.String(), strconv.Quote(w.label)); !found || pause > patience/2 {
			return found
		}
		time.Sleep(pause)
	}
}
