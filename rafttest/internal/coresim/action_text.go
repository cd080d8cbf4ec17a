package coresim

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/raftpb"
)

var actionNames = [...]string{
	ActTick: "tick", ActLate: "late", ActTimeout: "timeout", ActDeliver: "deliver", ActDrop: "drop",
	ActDuplicate: "duplicate", ActWrite: "write", ActApply: "apply", ActCrash: "crash", ActPause: "pause",
	ActResume: "resume", ActRestart: "restart", ActStart: "start", ActStop: "stop", ActLose: "lose",
	ActCorrupt: "corrupt", ActPropose: "propose", ActRead: "read", ActChange: "change", ActTransfer: "transfer",
	ActCampaign: "campaign", ActForget: "forget", ActCompact: "compact", ActUnreachable: "unreachable",
	ActSnapshotDone: "snapshot-done", ActSnapshotFailed: "snapshot-failed",
	ActStepDown: "step-down", ActWithdraw: "withdraw", ActPermitAll: "permit-all", ActExcuseDisk: "excuse-disk",
	ActProlongTransfer: "prolong-transfer", ActRemember: "remember", ActCommitKnown: "commit-known",
	ActFetch: "fetch", ActFetched: "fetched", ActFetchFailed: "fetch-failed",
}

// String returns the name of the kind in the text of a schedule.
func (k ActionKind) String() string {
	if int(k) < len(actionNames) && actionNames[k] != "" {
		return actionNames[k]
	}
	return "unknown" + strconv.Itoa(int(k))
}

// String formats the action as a line of a schedule.
func (a *Action) String() string {
	b := []byte(a.Kind.String())
	switch a.Kind {
	case ActDeliver, ActDrop, ActDuplicate:
		return string(a.Message.appendTo(append(b, ' ')))
	}
	b = strconv.AppendUint(append(b, ' '), a.Member, 10)
	b = appendSet(b, "to", a.Target)
	b = appendSet(b, "n", a.N)
	if op, rest, ok := RequestOf(a.Data); ok {
		b = fmt.Appendf(b, " op:%d/%d data:%q", op.Client, op.Number, rest)
	}
	if a.Change != nil {
		b = append(b, describeChange(a.Change)...)
	}
	return string(b)
}

func appendSet(b []byte, name string, n uint64) []byte {
	if n == 0 {
		return b
	}
	return strconv.AppendUint(append(append(append(b, ' '), name...), ':'), n, 10)
}

func (s *Selector) appendTo(b []byte) []byte {
	b = fmt.Appendf(b, "%d->%d %v", s.From, s.To, s.Type)
	b = appendSet(b, "term", s.Term)
	b = appendSet(b, "logterm", s.LogTerm)
	b = appendSet(b, "index", s.Index)
	b = appendSet(b, "commit", s.Commit)
	b = appendSet(b, "entries", uint64(s.Entries))
	if s.Reject {
		b = append(b, " reject"...)
	}
	if s.Context != "" {
		b = fmt.Appendf(b, " context:%q", s.Context)
	}
	return appendSet(b, "digest", uint64(s.Digest))
}

// These are the symbols in the text of a configuration change. A sign says what happens to a
// member: for example, "+" adds a voter. A word names the kind of transition.
var (
	changeSigns = [...]byte{
		raftpb.ConfChangeAddNode: '+', raftpb.ConfChangeRemoveNode: '-', raftpb.ConfChangeUpdateNode: '=',
		raftpb.ConfChangeAddLearnerNode: '~',
	}
	transitionWords = [...]string{
		raftpb.ConfChangeTransitionAuto: "auto", raftpb.ConfChangeTransitionJointImplicit: "joint",
		raftpb.ConfChangeTransitionJointExplicit: "joint-explicit",
	}
)

func describeChange(cc *raftpb.ConfChangeV2) string {
	text := " " + transitionWords[cc.GetTransition()]
	for _, change := range cc.Changes {
		text += " " + string(changeSigns[change.GetType()]) + decimal(change.GetNodeId())
	}
	return text
}

// lineReader splits a line of a schedule into words. It keeps the first error.
type lineReader struct {
	rest string
	err  error
}

func (r *lineReader) fail(format string, args ...any) {
	r.err = cmp.Or(r.err, fmt.Errorf(format, args...))
}

// word returns the next word, or "" at the end. A quoted value may contain spaces: data:"a b" is
// one word.
func (r *lineReader) word() string {
	r.rest = strings.TrimLeft(r.rest, " ")
	end := strings.IndexByte(r.rest, ' ')
	if end < 0 {
		end = len(r.rest)
	}
	if colon := strings.Index(r.rest[:end], `:"`); colon >= 0 {
		quoted, err := strconv.QuotedPrefix(r.rest[colon+1:])
		if err != nil {
			r.fail("a quoted string has no closing quote")
		}
		end = colon + 1 + max(len(quoted), 1)
	}
	word := r.rest[:end]
	r.rest = r.rest[end:]
	return word
}

func (r *lineReader) number(text string) uint64 {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		r.fail("%.60q is not a number", text)
	}
	return n
}

func (r *lineReader) text(quoted string) string {
	s, err := strconv.Unquote(quoted)
	if err != nil {
		r.fail("%s is not a valid quoted string", quoted)
	}
	return s
}

// pair parses two numbers that are separated by sep.
func (r *lineReader) pair(text, sep string) (left, right uint64) {
	a, b, found := strings.Cut(text, sep)
	if !found {
		r.fail("%.60q must be two numbers separated by %q", text, sep)
	}
	return r.number(a), r.number(b)
}

// ParseAction parses the line of an action, as Action.String formats it.
func ParseAction(line string) (Action, error) {
	r := &lineReader{rest: line}
	var a Action
	name := r.word()
	kind := slices.Index(actionNames[:], name)
	if kind < 1 {
		return a, fmt.Errorf("unknown action %.60q: must be one of %s", name, strings.Join(actionNames[1:], ", "))
	}
	a.Kind = ActionKind(kind)
	switch a.Kind {
	case ActDeliver, ActDrop, ActDuplicate:
		r.message(&a.Message)
	case ActChange:
		a.Member = r.number(r.word())
		if strings.HasPrefix(strings.TrimLeft(r.rest, " "), "n:") {
			a.N = r.number(strings.TrimPrefix(r.word(), "n:"))
		}
		a.Change = r.change()
	default:
		a.Member = r.number(r.word())
		r.action(&a)
	}
	return a, r.err
}

// mostN limits the field N of a parsed action, so that no action takes very long.
const mostN = 1_000_000

// action parses the part of an action's line that follows the member.
func (r *lineReader) action(a *Action) {
	var data string
	var op Request
	hasData := false
	for word := r.word(); word != "" && r.err == nil; word = r.word() {
		name, value, _ := strings.Cut(word, ":")
		switch name {
		case "to":
			a.Target = r.number(value)
		case "n":
			a.N = r.number(value)
			if a.N > mostN {
				r.fail("the number after \"n:\" is %d, but must be at most %d", a.N, mostN)
			}
		case "op":
			client, number := r.pair(value, "/")
			op = Request{Client: uint16(client), Number: number}
			hasData = true
		case "data":
			data, hasData = r.text(value), true
		default:
			r.fail("unknown argument %.60q of the action: must be to, n, op or data, followed by a colon and a value", word)
		}
	}
	if hasData {
		a.Data = append(op.AppendTo(nil), data...)
	} else if a.Kind == ActPropose || a.Kind == ActRead {
		r.fail(`a proposal or a read needs the argument "op" or "data"`)
	}
}

func (r *lineReader) message(s *Selector) {
	s.From, s.To = r.pair(r.word(), "->")
	name := r.word()
	t, known := raftpb.MessageType_value[name]
	if !known {
		r.fail("unknown message type %.60q: must be a raftpb.MessageType, such as MsgApp", name)
	}
	s.Type = raftpb.MessageType(t)
	for word := r.word(); word != "" && r.err == nil; word = r.word() {
		name, value, _ := strings.Cut(word, ":")
		switch name {
		case "term":
			s.Term = r.number(value)
		case "logterm":
			s.LogTerm = r.number(value)
		case "index":
			s.Index = r.number(value)
		case "commit":
			s.Commit = r.number(value)
		case "entries":
			s.Entries = int(r.number(value))
		case "reject":
			s.Reject = true
		case "context":
			s.Context = r.text(value)
		case "digest":
			s.Digest = uint32(r.number(value))
		default:
			r.fail("unknown message field %.60q: must be term, logterm, index, commit, entries, reject, context or digest", word)
		}
	}
}

func (r *lineReader) change() *raftpb.ConfChangeV2 {
	word := r.word()
	t := slices.Index(transitionWords[:], word)
	if t < 0 {
		r.fail("unknown transition %.60q of a configuration change: must be one of %q", word, transitionWords)
		return nil
	}
	cc := &raftpb.ConfChangeV2{Transition: raftpb.ConfChangeTransition(t)}
	for word := r.word(); word != "" && r.err == nil; word = r.word() {
		i := slices.Index(changeSigns[:], word[0])
		if i < 0 {
			r.fail("invalid configuration change %.60q: must be a sign followed by a member ID, as in +4; "+
				"the signs are + (add a voter), ~ (add a learner), - (remove) and = (update)", word)
			break
		}
		cc.Changes = append(cc.Changes, &raftpb.ConfChangeSingle{
			Type: raftpb.ConfChangeType(i), NodeId: r.number(word[1:]),
		})
	}
	return cc
}
