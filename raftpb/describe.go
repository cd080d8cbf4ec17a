package raftpb

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Each description is one line, and shows every field that is set. Equal inputs have equal
// descriptions. The length is limited, because data from a peer may appear in an error or a log.
const (
	// maxDescribedData limits how many bytes of data are shown.
	maxDescribedData = 32
	// maxDescribedItems limits how many entries, changes or ids of a list are shown.
	maxDescribedItems = 32
)

// DescribeMessage describes a message. It leaves out zero fields, unless zero has a meaning:
//
//	1->2 MsgApp term:3 log:2/10 commit:9 entries:[3/11 "x", 3/12 conf [+4]]
//	2->1 MsgAppResp term:3 index:10 reject hint:2/8
//	2->1 MsgVote term:4 log:3/11 committed:3/10
//	1->2 MsgSnap term:3 snapshot:{2/10 voters:[1 2 3] data:"state"}
//
// Here log, committed and hint are the term and index of an entry.
func DescribeMessage(m *Message) string {
	text := decimal(m.GetFrom()) + "->" + decimal(m.GetTo()) + " " + enumName(MessageType_name, m.GetType()) +
		numberIfSet(" term:", m.GetTerm()) +
		positions(m)
	if len(m.GetEntries()) > 0 {
		text += " entries:" + list(m.Entries, ", ", DescribeEntry)
	}
	if m.GetSnapshot() != nil {
		text += " snapshot:{" + DescribeSnapshot(m.Snapshot) + "}"
	}
	return text +
		numberIfSet(" vote:", m.GetVote()) +
		numberIfSet(" epoch:", m.GetEpoch()) +
		flagIfSet(" no-ack", m.GetNoAck()) +
		flagIfSet(" follower-commit", m.GetFollowerCommit()) +
		dataIfSet(" ctx:", m.GetContext())
}

// DescribeEntry describes an entry by term, index and content: `3/11 "x"` or "3/11 empty". A
// ConfChange looks like "3/12 conf [+4]", and a ConfChangeV2 like "3/12 conf2 [+4 -3]".
func DescribeEntry(e *Entry) string {
	text := position(e.GetTerm(), e.GetIndex())
	switch e.GetType() {
	case EntryNormal:
		return text + cmp.Or(dataIfSet(" ", e.GetData()), " empty")
	case EntryConfChange, EntryConfChangeV2:
		cc, err := DecodeConfChange(e)
		if err != nil {
			return text + " conf malformed" + dataIfSet(" ", e.GetData())
		}
		if e.GetType() == EntryConfChange {
			return text + " conf " + DescribeConfChange(cc)
		}
		return text + " conf2 " + DescribeConfChange(cc)
	default:
		return text + " " + enumName(EntryType_name, e.GetType()) + dataIfSet(" ", e.GetData())
	}
}

// DescribeSnapshot describes a snapshot by term, index, configuration and data: `2/10 voters:[1 2
// 3] data:"state"`.
func DescribeSnapshot(s *Snapshot) string {
	meta := s.GetMetadata()
	return position(meta.GetTerm(), meta.GetIndex()) + " " + DescribeConfState(meta.GetConfState()) + dataIfSet(" data:", s.GetData())
}

// DescribeHardState describes a hard state: "term:3 vote:1 commit:9".
func DescribeHardState(hs *HardState) string {
	text := fmt.Sprintf("term:%d vote:%d commit:%d", hs.GetTerm(), hs.GetVote(), hs.GetCommit()) +
		numberIfSet(" incarnation:", hs.GetIncarnation()) +
		numberIfSet(" catch-up:", hs.GetCatchUp())
	if hs.GetTwoHistories() {
		text += " two-histories"
	}
	if hs.GetDataLoss() {
		text += " data-loss"
	}
	return text
}

// DescribeConfState describes a configuration: "voters:[1 2 4] outgoing:[1 2 3] learners:[5]
// next:[3] auto-leave".
func DescribeConfState(cs *ConfState) string {
	return "voters:" + list(cs.GetVoters(), " ", decimal) +
		idsIfSet(" outgoing:", cs.GetVotersOutgoing()) +
		idsIfSet(" learners:", cs.GetLearners()) +
		idsIfSet(" next:", cs.GetLearnersNext()) +
		flagIfSet(" auto-leave", cs.GetAutoLeave())
}

// DescribeConfChange describes a configuration change: "[+4 -3 +learner:5 update:2]", "joint [+4]",
// "joint-explicit [+4 -3]" or "leave-joint", followed by its context, if any.
func DescribeConfChange(cc ConfChangeI) string {
	v2 := cc.AsV2()
	text := list(v2.GetChanges(), " ", describeSingle)
	if v2.LeavesJoint() {
		text = "leave-joint"
	} else if t := v2.GetTransition(); t != ConfChangeTransitionAuto {
		text = enumName(jointNames, t) + " " + text
	}
	if v1, ok := cc.(*ConfChange); ok {
		text += numberIfSet(" id:", v1.GetId())
	}
	return text + dataIfSet(" ctx:", v2.GetContext())
}

var jointNames = map[int32]string{
	int32(ConfChangeTransitionJointImplicit): "joint",
	int32(ConfChangeTransitionJointExplicit): "joint-explicit",
}

func describeSingle(c *ConfChangeSingle) string {
	switch id := decimal(c.GetNodeId()); c.GetType() {
	case ConfChangeAddNode:
		return "+" + id
	case ConfChangeRemoveNode:
		return "-" + id
	case ConfChangeUpdateNode:
		return "update:" + id
	case ConfChangeAddLearnerNode:
		return "+learner:" + id
	default:
		return enumName(nil, c.GetType()) + ":" + id
	}
}

// tellsCommitted reports whether m is a vote message that names a committed entry.
func tellsCommitted(m *Message) bool {
	switch m.GetType() {
	case MsgVote, MsgVoteResp, MsgPreVote, MsgPreVoteResp:
		return m.GetRejectHint() != 0 && m.GetCommit() != 0
	default:
		return false
	}
}

// positions describes the fields that name entries of a log. Their labels depend on the type of m.
func positions(m *Message) (text string) {
	switch m.GetType() {
	case MsgApp, MsgVote, MsgPreVote:
		text = " log:" + position(m.GetLogTerm(), m.GetIndex())
	case MsgAppResp:
		text = " index:" + decimal(m.GetIndex())
	default:
		text = numberIfSet(" index:", m.GetIndex()) + numberIfSet(" logterm:", m.GetLogTerm())
	}
	text += flagIfSet(" reject", m.GetReject())
	switch {
	case tellsCommitted(m):
		return text + " committed:" + position(m.GetRejectHint(), m.GetCommit())
	case m.GetType() != MsgAppResp:
		text += numberIfSet(" hint:", m.GetRejectHint())
	case m.GetReject() || m.GetRejectHint() != 0:
		text += " hint:" + position(m.GetLogTerm(), m.GetRejectHint())
	default:
		text += numberIfSet(" logterm:", m.GetLogTerm())
	}
	return text + numberIfSet(" commit:", m.GetCommit())
}

// list returns a text such as "[a b c]". A long list is cut, and the number of missing items is
// added.
func list[T any](items []T, sep string, describe func(T) string) string {
	texts := make([]string, 0, maxDescribedItems)
	for _, item := range items[:min(len(items), maxDescribedItems)] {
		texts = append(texts, describe(item))
	}
	text := strings.Join(texts, sep)
	if len(items) > maxDescribedItems {
		text += fmt.Sprintf(" and %d more", len(items)-maxDescribedItems)
	}
	return "[" + text + "]"
}

// dataIfSet returns the label and the data in quotes, or "" if there are none. Long data are cut.
func dataIfSet(label string, data []byte) string {
	switch {
	case len(data) == 0:
		return ""
	case len(data) > maxDescribedData:
		return fmt.Sprintf("%s%q and %dB more", label, data[:maxDescribedData], len(data)-maxDescribedData)
	}
	return label + strconv.Quote(string(data))
}

func idsIfSet(label string, ids []uint64) string {
	if len(ids) == 0 {
		return ""
	}
	return label + list(ids, " ", decimal)
}

func numberIfSet(label string, n uint64) string {
	if n == 0 {
		return ""
	}
	return label + decimal(n)
}

func flagIfSet(label string, set bool) string {
	if !set {
		return ""
	}
	return label
}

// enumName returns the name of a value, or "unknown9" if it has none.
func enumName[E ~int32](names map[int32]string, v E) string {
	if name, ok := names[int32(v)]; ok {
		return name
	}
	return "unknown" + strconv.Itoa(int(v))
}

func position(term, index uint64) string { return decimal(term) + "/" + decimal(index) }

func decimal(n uint64) string { return strconv.FormatUint(n, 10) }
