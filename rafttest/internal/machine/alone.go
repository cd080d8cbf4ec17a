package machine

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replicasim"
)

// aloneCommands is the number of commands in a test without a cluster.
const aloneCommands = 24

// checkAlone tests copies of the machine without a cluster: equal commands must have equal
// results, and a snapshot must hold the whole state.
func (t *Test) checkAlone(seed uint64) *Broken {
	rng := rand.New(rand.NewPCG(seed, 0))
	numbers := make([]uint64, aloneCommands)
	for i := range numbers {
		numbers[i] = uint64(i) + 1
	}
	if f := fewestCommands(seed, numbers, t.checkDeterministic); f != nil {
		return f
	}
	return fewestCommands(seed, slices.Insert(numbers, rng.IntN(aloneCommands), snapshotHere), t.checkSnapshot)
}

// In a list of command numbers, snapshotHere marks the point at which a snapshot is taken.
const snapshotHere = 0

// fewestCommands runs a check with a list of commands. If the check fails, fewestCommands removes
// commands as long as the check still fails, and returns the last failure.
func fewestCommands(seed uint64, numbers []uint64, check func(uint64, []uint64) *Broken) *Broken {
	f := check(seed, numbers)
	for i := 0; f != nil && i < len(numbers); {
		fewer := slices.Delete(slices.Clone(numbers), i, i+1)
		var shorter *Broken
		for range 3 { // a failure that depends on chance does not occur each time
			if shorter = check(seed, fewer); shorter != nil {
				break
			}
		}
		if shorter == nil {
			i++
			continue
		}
		numbers, f = fewer, shorter
	}
	return f
}

func (t *Test) copies(n int) (copies []replicasim.Copy, err error) {
	for range n {
		c, err := t.machines.Copy(t.newDir())
		if err != nil {
			return nil, err
		}
		copies = append(copies, c)
	}
	return copies, nil
}

// newDir returns an empty directory if the machine keeps its state on disk, otherwise "".
func (t *Test) newDir() string {
	if !t.persistent {
		return ""
	}
	t.dirs++
	dir := filepath.Join(t.dir, fmt.Sprint(t.dirs))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		panic(fmt.Sprintf("rafttest: %v", err)) // the test cannot go on without a disk
	}
	return dir
}

// apply executes a command on a copy of the machine. If the machine panics,
// the panic is the result.
func (t *Test) apply(c replicasim.Copy, command []byte) (result any) {
	defer func() {
		if reason := recover(); reason != nil {
			result = panicked{reason}
		}
	}()
	result, err := c.Apply(command)
	if err != nil {
		return panicked{err}
	}
	return result
}

// panicked is the result of a command that panicked or could not be decoded.
type panicked struct{ Reason any }

func (p panicked) String() string { return fmt.Sprintf("no result: %v", p.Reason) }

// see returns what a client reads from a machine.
func (t *Test) see(machine any) any {
	if t.Read == nil {
		return nil
	}
	return t.Read(machine)
}

func (t *Test) checkDeterministic(seed uint64, numbers []uint64) *Broken {
	copies, err := t.copies(2)
	if err != nil {
		return &Broken{Rule: Recovers, Seed: seed, Detail: err.Error()}
	}
	defer closeCopies(copies)
	for i, n := range numbers {
		command := t.commandNumber(seed, n)
		data, err := t.machines.Encode(command)
		if err != nil {
			return &Broken{Rule: Deterministic, Seed: seed, Detail: fmt.Sprintf("the command %s cannot be encoded: %v", show(command), err)}
		}
		first, second := t.apply(copies[0], data), t.apply(copies[1], data)
		if p, broken := first.(panicked); broken {
			return &Broken{Rule: Deterministic, Seed: seed, Detail: t.after(seed, numbers[:i]) + fmt.Sprintf("the command %s has %v", show(command), p)}
		}
		what := "answers"
		if reflect.DeepEqual(first, second) {
			what, first, second = "reads", t.see(copies[0].Machine()), t.see(copies[1].Machine())
		}
		if !reflect.DeepEqual(first, second) {
			return &Broken{Rule: Deterministic, Seed: seed, Detail: t.after(seed, numbers[:i]) +
				fmt.Sprintf("the command %s leads to different %s in two copies of the machine: %s and %s. "+
					"Apply must depend only on the state and the command, not on the time, chance, or the order of a map",
					show(command), what, show(first), show(second))}
		}
	}
	return nil
}

// after returns the prefix "after <commands>: " for the message of a failure.
func (t *Test) after(seed uint64, numbers []uint64) string {
	if len(numbers) == 0 {
		return ""
	}
	var list []string
	for _, n := range numbers {
		list = append(list, show(t.commandNumber(seed, n)))
	}
	return "after " + strings.Join(list, ", ") + ": "
}

// checkSnapshot checks that a copy restored from a snapshot behaves like the original machine.
//
// The original applies more commands after it has taken the snapshot, and before the snapshot is
// written. These commands must not change the snapshot.
func (t *Test) checkSnapshot(seed uint64, numbers []uint64) *Broken {
	cut := slices.Index(numbers, snapshotHere)
	if cut < 0 {
		return nil
	}
	numbers = slices.Delete(slices.Clone(numbers), cut, cut+1)
	copies, err := t.copies(3)
	if err != nil {
		return &Broken{Rule: Recovers, Seed: seed, Detail: err.Error()}
	}
	defer closeCopies(copies)
	single, taker, restored := copies[0], copies[1], copies[2]
	fail := func(format string, args ...any) *Broken {
		return &Broken{Rule: SnapshotIsWhole, Seed: seed, Detail: t.after(seed, numbers[:cut]) + fmt.Sprintf(format, args...)}
	}
	command := func(i int) []byte {
		data, err := t.machines.Encode(t.commandNumber(seed, numbers[i]))
		if err != nil {
			panic(err) // cannot happen: the same command was encoded before without an error
		}
		return data
	}
	for i := range cut {
		t.apply(single, command(i))
		t.apply(taker, command(i))
	}
	write, err := taker.Snapshot()
	if err != nil {
		return fail("Snapshot fails: %v", err)
	}
	for i := cut; i < len(numbers); i++ {
		t.apply(taker, command(i))
	}
	var file bytes.Buffer
	if err := write(&file); err != nil {
		return fail("writing the snapshot fails: %v", err)
	}
	if len(numbers) > 0 {
		t.apply(restored, command(len(numbers)-1)) // Restore must undo this command
	}
	if err := restored.Restore(&file); err != nil {
		return fail("Restore fails: %v", err)
	}
	if want, have := t.see(single.Machine()), t.see(restored.Machine()); !reflect.DeepEqual(want, have) {
		return fail("a machine that restores a snapshot of this state reads %s instead of %s", show(have), show(want))
	}
	for i := cut; i < len(numbers); i++ {
		want, have := t.apply(single, command(i)), t.apply(restored, command(i))
		if !reflect.DeepEqual(want, have) {
			return fail("a machine that restores a snapshot of this state answers %s with %s instead of %s",
				show(t.commandNumber(seed, numbers[i])), show(have), show(want))
		}
	}
	return nil
}

func closeCopies(copies []replicasim.Copy) {
	for _, c := range copies {
		c.Close()
	}
}
