package conformance

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

// After an upgrade, one member replays the old commands, while another restores an old snapshot. Both run
// today's code, so they must agree, however types and wording have changed. Only a difference between
// such copies fails the test. The recorded results and reads explain it.
//
// Digests are the exception: during a rolling upgrade, members compare those of two releases. So today's must equal
// the recorded ones, if both releases are a replica.Digester.

// historySkipped entries come before the first command of a run, even if only a later release is Positioned.
const historySkipped = 1

// The remedies, by what has failed.
const (
	keepCommands = "Keep each field of a command, and its code in Apply, as long as a log holds such commands."
	keepMeaning  = "Apply must do with stored commands what it did before: select new behavior by a new field of the command. " +
		"Restore and New must rebuild the whole state from what that release stored."
	keepState = "Restore and New must rebuild the whole state from what that release stored. " +
		"If they do, Apply has changed something that the read does not show: select new behavior by a new field of the command."
	keepFormats = "Restore and New must read all that earlier releases stored, and lose none of it."
	keepInitial = keepFormats + " If you have only changed the initial data in the test's New, " +
		"make that change in the code of that release too, and record it again."
	keepDigest = "Digest must write the same bytes for equal states in every release, and stored commands must lead to the same state. " +
		"Leave a new field out of the digest while it is zero, as the JSON tag omitzero does. If the digest must change, " +
		"write the new form only after a command has switched it on. See docs/program/changing.md#keep-the-digest"
)

// replayFile returns an error if copies differ, or a digest has changed. Otherwise, the notes name the first result and the first
// read that differ from the recorded ones.
func (t *Tester) replayFile(path, text string) (notes []string, err error) {
	runs, err := parseHistory(text, maxHistoryBytes)
	if err != nil {
		return nil, fmt.Errorf("%s:%w", path, err)
	}
	release := strings.TrimSuffix(filepath.Base(path), historySuffix)
	changed := map[string]string{}
	for i, run := range runs {
		r := replay{historyRun: run, t: t, path: path, release: release, notes: changed}
		if f := guard(func() { r.run(uint64(i) + 1) }); f != nil {
			return nil, r.explain(f)
		}
		if r.otherDigest != nil {
			return nil, r.otherDigest
		}
	}
	return slices.Sorted(maps.Values(changed)), nil
}

// replay checks one run.
type replay struct {
	historyRun
	t             *Tester
	path, release string
	// commands are those of the run, and then some of today, which may need state that an old snapshot lacks.
	commands []command
	// results and last belong to the copy that replays the whole log.
	results []any
	last    visible

	// at is the step that is being checked. who is the copy, or "" for the one that replays the log.
	at  int
	who string
	// read is what the copy that replays the log shows at that step.
	read any
	// notes has the keys "result" and "read".
	notes map[string]string
	// otherDigest describes the first digest that differs from the recorded one. It is reported only if the copies agree,
	// because a changed Apply also changes digests.
	otherDigest error
}

// visible is what clients and Member.Verify see of a state.
type visible struct {
	read   any
	digest []byte
}

func (c *instance) visible() visible {
	v := visible{read: c.read()}
	if c.t.habits.digests {
		v.digest = c.digest()
	}
	return v
}

func (r *replay) open(dir string) *instance {
	c := r.t.open(dir)
	c.skipped = historySkipped
	return c
}

func (r *replay) run(seed uint64) {
	for _, s := range r.steps[1:] {
		data := []byte(s.command)
		r.commands = append(r.commands, command{value: r.t.readable(data), data: data})
	}
	r.commands = append(r.commands, r.t.commands(seed, scriptLength)...)

	whole := r.open(r.t.newDir())
	defer whole.close()
	for n, cmd := range r.commands {
		r.at = min(n+1, len(r.steps)-1)
		r.results = append(r.results, whole.apply(cmd))
	}
	r.last = whole.visible()

	model := r.open(r.t.newDir())
	defer model.close()
	var now visible
	for n := range r.steps {
		r.at, r.who = n, ""
		if n > 0 {
			model.apply(r.commands[n-1])
		}
		now = model.visible()
		r.read = now.read
		r.fromSnapshot(now)
		r.compareWithRecord(now)
		r.compareDigest(now)
	}
	if r.files != nil && r.t.persistent {
		r.fromFiles(now)
	}
}

func (r *replay) fromSnapshot(now visible) {
	r.who = "restores the snapshot that " + r.release + " took there"
	c := r.open(r.t.newDir())
	defer c.close()
	c.restore(snapshot{data: []byte(r.steps[r.at].snapshot), applied: r.at})
	r.follow(c, now)
}

func (r *replay) fromFiles(now visible) {
	r.who = "opens the files that " + r.release + " left there"
	c := r.open(r.files.writeTo(r.t.newDir()))
	defer c.close()
	c.applied = r.at
	if index := c.storedIndex(); index != uint64(c.index()) {
		stop(appliedWrong, r.at, "Applied returns %d instead of %d", index, c.index())
	}
	r.follow(c, now)
}

// follow applies the remaining commands to c, and compares it with the copy that replays the log.
func (r *replay) follow(c *instance, now visible) {
	differ := func(what string, want, have any) {
		if c.applied > r.at {
			what = later(c.applied-r.at) + ", " + what
		}
		stop(stateAltered, r.at, "%s is %s.\nIn a member that replays the log, it is %s%s", what, show(have), show(want), Where(have, want))
	}
	look := func(want visible) {
		have := c.visible()
		if !Equal(want.read, have.read) {
			differ("the read", want.read, have.read)
		}
		if !Equal(want.digest, have.digest) {
			differ("the digest", want.digest, have.digest)
		}
	}
	look(now)
	for n := r.at; n < len(r.commands); n++ {
		if have := c.apply(r.commands[n]); !Equal(r.results[n], have) {
			differ("the result of "+show(r.commands[n].value), r.results[n], have)
		}
	}
	look(r.last)
}

// compareWithRecord notes the first result or read that has changed. That never fails the test, because
// a reworded text cannot be told from a wrong one.
func (r *replay) compareWithRecord(now visible) {
	s := r.steps[r.at]
	compare := func(what string, recorded summary, have any) {
		if !recorded.matches(have) && r.notes[what] == "" {
			_, text := recorded.parts()
			r.notes[what] = fmt.Sprintf("%s:%d: your state machine no longer shows what release %s recorded in this history file: %s, the %s was %s, and now is %s. "+
				"Upgraded members still agree with each other. If you intended the change, do nothing. "+
				"If not, all members may be losing the same data: fix Apply or the read. "+
				"This notice does not fail the test.", r.path, s.line, r.release, r.when(), what, text, show(have))
		}
	}
	if r.at > 0 {
		compare("result", s.result, r.results[r.at-1])
	}
	compare("read", s.read, now.read)
}

// compareDigest sets otherDigest. The copy that restores the snapshot is already known to have the same digest.
func (r *replay) compareDigest(now visible) {
	s := r.steps[r.at]
	if s.digest == "" || !r.t.habits.digests || r.otherDigest != nil {
		return
	}
	recordedSum, recorded := s.digest.parts()
	sum, text := summarizeDigest(now.digest).parts()
	if sum == recordedSum {
		return
	}
	if text == recorded {
		text += " (they differ after the part that is shown)"
	}
	r.otherDigest = fmt.Errorf("%s:%d: during an upgrade from %s, Member.Verify would report healthy members as diverged.\n"+
		"The first difference appears %s.\nThere, the digest of %s was %s, and that of this code is %s.\nFix your state machine: %s",
		r.path, s.line, r.release, r.when(), r.release, recorded, text, keepDigest)
}

func (r *replay) when() string {
	if r.at == 0 {
		return "before the first command"
	}
	return "at the command " + show(r.commands[r.at-1].value)
}

func (r *replay) explain(f *finding) error {
	first := "The first difference appears " + r.when()
	sameResult := r.at > 0 && r.at <= len(r.results) && r.steps[r.at].result.matches(r.results[r.at-1])
	if r.at > 0 && !sameResult {
		_, recorded := r.steps[r.at].result.parts()
		first += fmt.Sprintf(". There, %s returned %s", r.release, recorded)
		if r.at <= len(r.results) {
			first += ", and this code returns " + show(r.results[r.at-1])
		}
	}
	who, remedy := r.who, keepFormats
	switch {
	case who == "":
		who, remedy = "replays the log", keepCommands
	case f.cause == stateAltered && r.at == 0:
		remedy = keepInitial
	case f.cause == stateAltered && sameResult && r.steps[r.at].read.matches(r.read):
		remedy = keepState
	case f.cause == stateAltered:
		remedy = keepMeaning
	}
	return fmt.Errorf("%s:%d: an upgrade from %s would make members differ or stop.\n%s.\nIn a member that %s, %s.\nFix your state machine: %s\n"+
		"The history file %[1]s holds the commands and snapshots that release %[3]s recorded for this test. "+
		"Delete it only when no log, snapshot or backup of %[3]s is left. See docs/program/changing.md",
		r.path, r.steps[r.at].line, r.release, first, who, f.example, remedy)
}

// verbatim is a text that show does not quote.
type verbatim string

// readable returns a stored command in the form that says most to a user.
func (t *Tester) readable(data []byte) any {
	var decoded any
	_ = recovered(func() (err error) { decoded, err = t.decode(data); return err }) // Apply reports a failure
	if m, ok := decoded.(proto.Message); ok && proto.Size(m) > 0 {
		return verbatim(fmt.Sprint(m))
	}
	if text := string(data); text != "" && utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl) {
		return verbatim(text)
	}
	return data
}
