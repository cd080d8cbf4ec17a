package record

import (
	"errors"
	"regexp"
	"slices"
)

// A rewording turns the present text of an error into the text that an earlier release had.
type rewording struct {
	present *regexp.Regexp
	former  string
}

func reworded(present, former string) rewording {
	return rewording{present: regexp.MustCompile(present + "$"), former: former}
}

// rewordings lists the errors of RawNode whose text was different in some release. Digests include the
// texts of errors, and a recording need not name its release. So a replay accepts each of these texts.
var rewordings = []rewording{
	// up to 0.10
	reworded(`store the ConfState as of that index, .*`, "store the ConfState of the snapshot, or the one that ApplyConfChange returned last"),
	reworded(`with what is applied, store .* came later(; .*)`, "store the ConfState that ApplyConfChange returns together with what is applied$1"),
	// 0.9
	reworded(`: (\d+ is a voter and a learner)`, ": member $1 at the same time"),
	reworded(`: (\d+ is a next learner and not an outgoing voter)`, ": LearnersNext must be a subset of VotersOutgoing, but member $1"),
	reworded(`: (\d+ is a next learner and an incoming voter)`, ": LearnersNext and Voters must not overlap, but member $1"),
	reworded(`: (it has members and no voters)`, ": the configuration needs at least one voter, but $1"),
	reworded(`: (it has AutoLeave set, but is not joint)`, ": the configuration is inconsistent: $1"),
	reworded(`include 0, the id of no member`, "include 0, which is not a valid member id"),
	// 0.1 to 0.3
	reworded(`; move its data aside, .*`, "; replace this member with an empty one under a new id"),
	reworded(`; two histories exist, .*`, "; replace this member with an empty one under a new id"),
	// 0.1
	reworded(`from before the storage's first entry to its commit index`, "from the storage's snapshot to its commit index"),
	reworded(`it has AutoLeave set, but is not joint`, "it is to be left automatically and is not joint"),
	reworded(`it was sent before this member was removed and added again`, "it is for an earlier life of this member"),
	reworded(`this member is not a voter`, "this member is not in the configuration"),
	reworded(`(two leaders in one term): \d+ leads`, "$1"),
}

// hadDigest reports whether the result of s had this digest in a release that worded s.Err differently.
func (s *Step) hadDigest(recorded uint64) bool {
	return s.Err != nil && slices.ContainsFunc(rewordings, func(r rewording) bool {
		former := *s
		former.Err = errors.New(r.present.ReplaceAllString(s.Err.Error(), r.former))
		_, value := former.result(true)
		return value == recorded
	})
}
