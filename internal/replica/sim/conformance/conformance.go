// Package conformance checks a state machine against the rules of replica.Machine and its optional
// interfaces, without a cluster, and names the mistake that it finds.
//
// Each check is an experiment: it runs a list of commands on a few copies of the machine, which
// differ in one respect only. So a difference between the copies points to one cause.
//
// Different results or reads prove a mistake. Different snapshots or fields do not: a snapshot may
// follow the order of a map, and a field may be a cache. Such a difference counts only if it recurs
// in every repetition (compare.go), and if no harmless reason explains it (lost.go).
//
// The history files (history.go) test the machine against the commands and snapshots of its earlier releases.
package conformance

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/raft/raft/internal/replica/codec"
	"github.com/raft/raft/replica"
)

// Subject describes the machine under test. Its fields are those of rafttest.Machine.
type Subject[M replica.Machine[C, R], C, R any] struct {
	New     func(dir string) M
	Command func(*rand.Rand) C
	Read    func(M) any // may be nil
	Local   []string
}

// Tester checks one machine. Only one goroutine may use it at a time.
type Tester struct {
	create func(dir string) machine
	draw   func(*rand.Rand) (command, error)
	decode func(data []byte) (any, error)
	apply  func(m machine, data []byte) (any, error)
	// applyValue applies a command that was not encoded.
	applyValue func(m machine, value any) any
	read       func(machine) any // may be nil
	local      []string

	persistent, closes bool
	dir                string

	habits *habits // nil before the first check
	// large is set once a snapshot is so large that the experiments take fewer of them.
	large bool
	// excused remembers, for a field that Restore does not set, whether that is harmless.
	excused map[string]bool
	// refusal is the error of Member.Do for the last command that retype has replaced, or nil.
	refusal error
	// begun: Begin was called. It has checked the seeds from 1 to passed.
	begun  bool
	passed uint64
	// unequal is the result of studyDigests, once digestsStudied is set.
	unequal        *finding
	digestsStudied bool
}

// Tester returns a Tester that keeps the files of the machines below dir.
func (s Subject[M, C, R]) Tester(dir string) (*Tester, error) {
	commands, err := codec.New[C]()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", replica.ErrConfig, err)
	}
	t := &Tester{local: s.Local, dir: dir, excused: map[string]bool{}}
	if t.persistent, t.closes, err = Implements[C](s.New, dir); err != nil {
		return nil, err
	}
	t.create = func(dir string) machine { return s.New(dir) }
	t.draw = func(r *rand.Rand) (command, error) {
		c := s.Command(r)
		data, err := commands.Encode(0, c)
		if err != nil {
			if arrived, data, ok := retype(commands, c); ok {
				t.refusal = err
				return command{value: arrived, data: data, given: c, refusal: err}, nil
			}
		}
		return command{value: c, data: data}, err
	}
	t.applyValue = func(m machine, value any) any { return m.(M).Apply(value.(C)) }
	t.decode = func(data []byte) (any, error) { return commands.Decode(bytes.Clone(data), true) }
	t.apply = func(m machine, data []byte) (any, error) {
		c, err := commands.Decode(data, true)
		if err != nil {
			return nil, err
		}
		return m.(M).Apply(c), nil
	}
	if s.Read != nil {
		t.read = func(m machine) any { return s.Read(m.(M)) }
	}
	return t, nil
}

const (
	scriptLength = 24
	// Begin checks firstSeeds seeds.
	firstSeeds = 20
	// Copies on disk or with a large state are slow. After fullSeeds, a seed gives them one experiment.
	fullSeeds = 3
)

// The tests of this package lift these limits, so that their results do not depend on the load.
var (
	// For a slow machine, each of the two parts of Begin ends after firstTime.
	firstTime = time.Second
	// shrinkTime limits the search for the cause, and that for a shorter script.
	shrinkTime = 2 * time.Second
)

// Begin performs the checks that are worth doing once, before any cluster runs: it gives copies of
// the machine different clocks, and checks the first seeds. It returns nil if it finds no mistake.
func (t *Tester) Begin(tb testing.TB) *Mistake {
	t.begun = true
	if v := t.checkClocks(tb); v != nil {
		return v
	}
	for start := time.Now(); t.passed < firstSeeds && time.Since(start) < firstTime; t.passed++ {
		if v := t.Seed(t.passed + 1); v != nil {
			return v
		}
	}
	if t.refusal != nil {
		tb.Logf("rafttest: Member.Do would refuse commands of this test: %v. The test uses them as they are after encoding and decoding. "+
			"This is not a failure, but your program's calls of Member.Do must use only types that the encoding preserves: "+
			"give that field a concrete type instead of any, or store in it the type that decoding returns.", t.refusal)
	}
	if !t.EqualDigests() && t.unequal.cause == digestDiffers {
		if t.habits.digests {
			return t.unequal.violation(script{seed: 1})
		}
		tb.Logf("rafttest: Equal states of this state machine give different snapshots, so Member.Verify would report them as diverged. "+
			"This is not a failure. To use Verify, implement replica.Digester. For example, %s.", t.unequal.example)
	}
	return nil
}

// Seed performs the experiments with the commands of a seed. It returns nil if it finds no mistake.
func (t *Tester) Seed(seed uint64) *Mistake {
	if 0 < seed && seed <= t.passed {
		return nil
	}
	s, v := t.prepare(seed)
	if v != nil {
		return v
	}
	experiments := t.experiments()
	for i, e := range experiments {
		onlyOne := (t.persistent || t.large) && seed > fullSeeds
		hasTurn := uint64(i) == seed%uint64(len(experiments))
		if onlyOne && !hasTurn {
			continue
		}
		if f := e.find(s); f != nil {
			return t.diagnose(experiments[:i], e, s, f)
		}
	}
	if seed == 1 && !t.begun {
		return t.checkRealClock(s)
	}
	return nil
}

// experiments returns the experiments. Each one assumes that the machine passes those before it.
func (t *Tester) experiments() []experiment {
	list := []experiment{{run: t.twins}}
	if t.refusal != nil {
		list = append(list, experiment{run: t.asGiven})
	}
	if t.persistent {
		list = append(list, experiment{run: t.commitEach})
	}
	if t.read != nil {
		list = append(list, experiment{run: t.readOne, needsNoCommand: true})
	}
	if t.habits.positioned {
		list = append(list, experiment{run: t.restoreElsewhere, needsNoCommand: true})
	}
	list = append(list, experiment{run: t.roundTrip}, experiment{run: t.writeLate}, experiment{run: t.restoreOverState}, experiment{run: t.restoreEarlyState})
	if t.persistent {
		list = append(list, experiment{run: t.crashAfterSync}, experiment{run: t.crashAfterCommit}, experiment{run: t.crashAfterApply},
			experiment{run: t.crashAfterRestore})
	}
	if t.habits.digests {
		list = append(list, experiment{run: t.digestOne, needsNoCommand: true}, experiment{run: t.digestsAgree}, experiment{run: t.digestLate})
	}
	return list
}

// command is a command as the client gives it, and as the log holds it.
type command struct {
	value any
	data  []byte
	// If Member.Do refuses the command that was given, value is that command as it would arrive.
	given   any
	refusal error
}

// script is the input of an experiment. A snapshot or Sync comes after the first cut commands.
type script struct {
	seed     uint64
	commands []command
	cut      int
}

func (s script) without(from, to int) script {
	s.commands = slices.Delete(slices.Clone(s.commands), from, to)
	s.cut -= max(0, min(to, s.cut)-from)
	return s
}

// prepare returns the script of a seed. Its first call also studies the machine's habits.
func (t *Tester) prepare(seed uint64) (script, *Mistake) {
	s := script{seed: seed, cut: rand.New(rand.NewPCG(seed, 0)).IntN(scriptLength)}
	f := guard(func() {
		s.commands = t.commands(seed, scriptLength)
		if t.habits == nil {
			t.study(s)
		}
	})
	incomplete := t.habits == nil || s.commands == nil
	if f != nil && incomplete {
		return s, f.violation(s)
	}
	if t.habits.obstacle != nil {
		return s, t.habits.obstacle.violation(s)
	}
	return s, nil // an experiment meets the same failure, and shortens its script
}

func (t *Tester) commands(seed uint64, n int) []command {
	list := make([]command, n)
	for i := range list {
		var err error
		if list[i], err = t.draw(rand.New(rand.NewPCG(seed, uint64(i)+1))); err != nil {
			stop(commandChanges, 0, "the command %s cannot be encoded: %v", show(list[i].value), err)
		}
	}
	return list
}

// experiment compares copies of the machine.
type experiment struct {
	// run returns the differences between snapshots or fields. It calls stop if it has a proof.
	run func(script) []finding
	// needsNoCommand: the mistake may show without any command. Otherwise, a field that differs
	// without any command, such as a time in the header of a snapshot, is ignored.
	needsNoCommand bool
}

// find returns the mistake that a script shows, or nil.
func (e experiment) find(s script) (found *finding) {
	proof := guard(func() {
		list := steady(func() []finding { return e.run(s) })
		if len(list) > 0 && !e.needsNoCommand {
			list = except(list, e.run(script{seed: s.seed}))
		}
		if len(list) > 0 {
			found = &list[0]
		}
	})
	return cmp.Or(proof, found)
}

// diagnose returns the violation behind a finding of e. An earlier experiment may have passed by
// luck, although its mistake is the cause. So these get more tries first, with other cuts.
func (t *Tester) diagnose(earlier []experiment, e experiment, s script, f *finding) *Mistake {
	if f.cause == lockKept {
		return f.violation(s) // each further try would hang for seconds
	}
	deadline := time.Now().Add(shrinkTime)
	stride := 1
	if t.persistent {
		stride = scriptLength / 3
	}
	for _, other := range earlier {
		for try := (script{seed: s.seed, commands: s.commands}); try.cut <= len(s.commands) && time.Now().Before(deadline); try.cut += stride {
			if g := other.find(try); g != nil {
				return other.shrink(try, g)
			}
		}
	}
	return e.shrink(s, f)
}

// shrink removes commands as long as the experiment finds the same mistake.
func (e experiment) shrink(s script, f *finding) *Mistake {
	deadline := time.Now().Add(shrinkTime)
	for _, size := range []int{12, 6, 3, 1, 1} {
		for i := len(s.commands) - size; i >= 0 && time.Now().Before(deadline); i -= size {
			fewer := s.without(i, i+size)
			tries := 1
			if f.cause == chance {
				tries = 16
			}
			for range tries {
				if g := e.find(fewer); g != nil && g.reproduces(f) {
					s, f = fewer, g
					break
				}
			}
		}
	}
	return f.violation(s)
}

// reproduces reports whether f has the cause of original, and names a field only if original does.
func (f *finding) reproduces(original *finding) bool {
	return f.cause == original.cause && (f.field == "" || original.field != "")
}
