package conformance

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Mistake is a way in which a machine breaks its contract.
type Mistake struct {
	Topic Topic
	Seed  uint64
	// Detail names the cause and the remedy, and then gives an example.
	Detail string
}

// Topic is the part of the contract that a Mistake breaks.
type Topic int

// The topics.
const (
	OfApply    Topic = iota // commands, Apply and reads
	OfSnapshot              // Snapshot, Restore and Digest
	OfDisk                  // New and the methods of replica.Persistent
)

// cause is a kind of mistake.
type cause struct {
	topic    Topic
	sentence string
}

var (
	commandChanges = cause{OfApply, "A command is changed by encoding and decoding it: use only types and values that its encoding preserves, " +
		"such as exported fields with concrete types instead of any"}
	applyPanics = cause{OfApply, "Apply panics, which stops every member: to refuse a command, return a result that says so"}
	readPanics  = cause{OfApply, "Read panics: it must work in every state, also before the first command and after Restore"}
	clock       = cause{OfApply, "Apply reads the clock, which differs between members and when the log is replayed: " +
		"let the caller put the time into the command"}
	chance = cause{OfApply, "The state machine depends on the order of a map, on randomness, or on state that its copies share: " +
		"sort the keys before you range over a map, let the caller put random numbers into the command, and keep no state in global variables"}
	stateShared    = cause{OfApply, "The copies of the state machine share state, such as a global variable: keep all state in the value that New creates"}
	sameMachine    = cause{OfApply, "New returns the same state machine each time, so all members share one state: create a state machine in each call"}
	commandWritten = cause{OfApply, "Apply changes the bytes of a command, which belong to the log: copy them before you change or keep them"}
	resultShared   = cause{OfApply, "A result shares memory with the state, so later commands change it while its caller uses it: return a copy"}
	readWrites     = cause{OfApply, "A read changes the state, but only on the member that serves it: make that change in Apply, or not at all"}

	snapshotFails = cause{OfSnapshot, "A snapshot cannot be taken or restored: fix the method that fails below. " +
		"Snapshot must succeed in every state, and Restore must accept all that it writes"}
	fieldMissing = cause{OfSnapshot, "A field is missing from the snapshot: write it in Snapshot and set it in Restore " +
		"(json and gob leave out unexported fields)"}
	typeChanges  = cause{OfSnapshot, "A value changes its type on its way through the snapshot's encoding: give it a concrete type instead of any"}
	stateAltered = cause{OfSnapshot, "A part of the state differs after it is restored from a snapshot: " +
		"Snapshot must write all of it, and Restore must read it without loss"}
	snapshotShared = cause{OfSnapshot, "The snapshot shares memory with the live state, which Apply changes while the snapshot is written: " +
		"copy maps, slices and all that pointers refer to before Snapshot returns"}
	lockKept = cause{OfSnapshot, "Snapshot keeps a lock that the returned function does not release, so the state machine hangs: " +
		"copy the state, and unlock before Snapshot returns"}
	restoreMerges = cause{OfSnapshot, "Restore keeps a part of the old state: clear all of it first, or decode into a new value " +
		"(json and gob add to what is there)"}
	positionKept = cause{OfSnapshot, "The state depends on the log position passed to At before Restore, which differs between members. " +
		"A member calls your method At (replica.Positioned) before each Apply and each Restore. " +
		"Use the position only in Apply, and let Restore take the whole state from the snapshot"}

	digestFails   = cause{OfSnapshot, "A digest cannot be computed: make Digest and the function that it returns succeed in every state, also before the first command"}
	digestWrites  = cause{OfSnapshot, "Digest changes the state, so members differ if only some of them call it: Digest must only read"}
	digestDiffers = cause{OfSnapshot, "Equal states give different digests, so Verify reports a false divergence: " +
		"sort the keys before you range over a map, and leave out the time and anything else that may differ between members"}
	digestShared = cause{OfSnapshot, "The digest shares memory with the live state, which Apply changes while the digest is written: " +
		"copy maps, slices and all that pointers refer to before Digest returns"}

	diskFails = cause{OfDisk, "The state machine cannot be opened or stored: fix the method that fails below. " +
		"New, Applied, Commit and Sync must succeed in an empty directory, and on the files that a crash leaves"}
	appliedWrong = cause{OfDisk, "Applied does not return the index of the last Commit: " +
		"let Commit write its index argument to the disk, and let Applied read it from there"}
	batchesMatter = cause{OfDisk, "The results depend on when Commit is called, which differs between members: " +
		"Apply must see the changes of all earlier commands, also before their Commit"}
	commitLoses = cause{OfDisk, "Commit does not store the whole state, or New does not load it: keep on disk all that Apply changes"}
	indexApart  = cause{OfDisk, "The applied index is not stored atomically with the state, so a restart repeats or skips commands: " +
		"write both in Commit, in one transaction, and leave neither write to Sync"}
	applyStores = cause{OfDisk, "Apply writes to the disk, so a crash before Commit makes its command run twice: " +
		"keep the changes in memory or in an open transaction until Commit"}
	restoreKeepsIndex = cause{OfDisk, "After a crash between Restore and Commit, Applied returns an index that does not belong to the state. " +
		"To install a snapshot, a member calls Commit(0), then Restore, then Commit with the snapshot's index. " +
		"After a crash in between, Applied must return 0, unless the old state is intact. " +
		"So let Commit(0) write the index 0 to the disk even if it has no changes to write, and do not let Restore write an index"}
)

// finding is a difference between copies of the machine, with its cause.
type finding struct {
	cause cause
	// at is the number of commands before the example.
	at      int
	example string
	// field is set if only a snapshot or a field differs. name is its entry for Subject.Local.
	field, name string
}

// stop ends an experiment that has proved a mistake.
func stop(c cause, at int, format string, args ...any) {
	panic(&finding{cause: c, at: at, example: fmt.Sprintf(format, args...)})
}

// guard calls f, and returns the finding with which f has stopped, or nil.
func guard(f func()) (proof *finding) {
	defer func() {
		if reason := recover(); reason != nil {
			var ours bool
			proof, ours = reason.(*finding)
			if !ours {
				panic(reason)
			}
		}
	}()
	f()
	return nil
}

func (f *finding) violation(s script) *Mistake {
	var list []string
	for _, c := range s.commands[:min(f.at, len(s.commands))] {
		list = append(list, show(c.value))
	}
	detail := f.cause.sentence + ".\nFor example, " + f.example
	if len(list) > 0 {
		detail += ".\nThe commands before that were: " + strings.Join(list, ", ")
	}
	if f.field != "" {
		detail += fmt.Sprintf(".\nOnly if no result ever depends on this, as with a cache or a metric, add %q to Local in rafttest.Machine", f.name)
	}
	return &Mistake{Topic: f.cause.topic, Seed: s.seed, Detail: detail + "."}
}

func show(v any) string {
	switch v := v.(type) {
	case verbatim:
		return shorten(string(v))
	case string, []byte:
		return shorten(fmt.Sprintf("%q", v))
	}
	text := fmt.Sprintf("%+v", v)
	if strings.Contains(text, "0x") { // probably addresses, which say nothing
		if encoded, err := json.Marshal(v); err == nil {
			text = string(encoded)
		}
	}
	return shorten(text)
}

// contrast shows two values that are not Equal.
func contrast(want, have any) string {
	return show(have) + " instead of " + show(want) + Where(want, have)
}

func shorten(text string) string {
	const most = 200
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "..."
	}
	return text
}
