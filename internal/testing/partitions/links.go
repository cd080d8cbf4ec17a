// Package partitions enumerates the sets of failed links in a small cluster, and runs a cluster
// with each set in virtual time. It can run this library and others.
//
// Members have the ids 1 to n. Member 1 leads when the links fail, and they never return.
package partitions

import (
	"fmt"
	"strings"
)

const (
	maxMembers  = 5
	firstLeader = 1
)

// Links is a set of failed links.
type Links struct {
	members uint64
	// down is indexed by the ids of sender and receiver.
	down [maxMembers + 1][maxMembers + 1]bool
}

// Family describes the clusters of one enumeration.
type Family struct {
	Members uint64
	// OneWay lets the two directions of a link fail separately.
	OneWay bool
}

// These are the families that the tests enumerate.
var (
	Three = Family{Members: 3, OneWay: true}
	Five  = Family{Members: 5}
)

// Workable returns all sets in which some member still has two-way links with a majority, itself
// included. No protocol without relays could commit in the other sets.
func (f Family) Workable() []Links {
	sets := []Links{{members: f.Members}}
	for from := uint64(1); from <= f.Members; from++ {
		for to := uint64(1); to <= f.Members; to++ {
			if from == to || (from > to && !f.OneWay) {
				continue
			}
			for _, l := range sets {
				l.down[from][to] = true
				if !f.OneWay {
					l.down[to][from] = true
				}
				sets = append(sets, l)
			}
		}
	}
	var workable []Links
	for _, l := range sets {
		if l.Electable(0) {
			workable = append(workable, l)
		}
	}
	return workable
}

// Electable reports whether Raft's rule for votes lets any member win, if so many followers have a
// stale log (§5.4.1). A stale member catches up if it has a link with the first leader. Otherwise it
// gets votes only from members that stay stale, too.
func (l Links) Electable(stale uint64) bool {
	staysStale := func(id uint64) bool { return isStale(id, stale) && !l.linked(id, firstLeader) }
	for candidate := uint64(1); candidate <= l.members; candidate++ {
		var votes uint64
		for voter := uint64(1); voter <= l.members; voter++ {
			if l.linked(candidate, voter) && (!staysStale(candidate) || staysStale(voter)) {
				votes++
			}
		}
		if votes > l.members/2 {
			return true
		}
	}
	return false
}

// isStale reports whether a member is among the first stale followers.
func isStale(id, stale uint64) bool { return firstLeader < id && id <= firstLeader+stale }

func (l Links) linked(a, b uint64) bool { return !l.down[a][b] && !l.down[b][a] }

// String lists the links that still work: 1-2 in both directions, and 1>2 in one.
func (l Links) String() string {
	var working []string
	for from := uint64(1); from <= l.members; from++ {
		for to := uint64(1); to <= l.members; to++ {
			switch {
			case l.linked(from, to) && from < to:
				working = append(working, fmt.Sprintf("%d-%d", from, to))
			case !l.down[from][to] && l.down[to][from]:
				working = append(working, fmt.Sprintf("%d>%d", from, to))
			}
		}
	}
	return fmt.Sprintf("%d members with the links [%s]", l.members, strings.Join(working, " "))
}
