package admin

import (
	"slices"
	"strconv"
	"strings"
)

// noteVersions shows the versions of the program if they differ. The level stays, because that is usual during an upgrade.
func (s *Status) noteVersions(of func(id uint64) uint64) {
	var all []uint64
	versions := make([]string, len(s.Members))
	for i, m := range s.Members {
		if version := of(uint64(m.ID)); version != 0 || m.State != StateSilent { // otherwise it is not known
			all = append(all, version)
			versions[i] = strconv.FormatUint(version, 10)
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) < 2 {
		return
	}
	for i := range s.Members {
		s.Members[i].Version = versions[i]
	}
	var names []string
	for _, version := range all {
		names = append(names, strconv.FormatUint(version, 10))
	}
	s.Summary += "; the members run application versions " + strings.Join(names, " and ")
}

// changedDigest comes before the other advice on diverged members, because replacing them would not help.
const changedDigest = "The members run different application versions, so their states may be equal although their digests differ. " +
	"Before you replace a member, check that the state machine's Digest writes the same bytes in these versions. " +
	"If it does not, correct it or roll back: the members then compare their states again. " +
	"See https://github.com/raft/raft/blob/main/docs/program/changing.md#keep-the-digest"

// hasMixedVersions needs noteVersions.
func (s *Status) hasMixedVersions() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.Version != "" })
}

// versionOf prefers what a member says of itself.
func (v *view) versionOf(id uint64) (version uint64) {
	for _, r := range v.reports {
		if said := roster(r.Members).versionOf(id); r.ID == id && len(r.Members) > 0 {
			return said
		} else if version == 0 {
			version = said
		}
	}
	return version
}

func (r roster) versionOf(id uint64) uint64 {
	m, _ := r.byID(id)
	return m.Version
}
