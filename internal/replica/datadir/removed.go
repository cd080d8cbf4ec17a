package datadir

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
)

// removedGroups are the groups that were removed from a host. The list is stored in the log, in
// pieces called pages. A removal writes only the newest page, however long the list is.
type removedGroups struct {
	all ranges
	// traces holds those of them that may return.
	traces map[uint64]belonging.Trace
	// page is the newest page. It is stored as the raftlog note of a dummy group, number pageID.
	// Each row is a range. For a single group, the fields of its trace may follow.
	page   [][]uint64
	pageID uint64
	// lost is the error from a damaged page, or nil. If it is set, the list lacks the groups of that
	// page.
	lost error
}

const (
	// The group numbers from firstPageID to lastPageID are reserved for the pages of the list of
	// removed groups. Each page uses one number, counting down from lastPageID.
	firstPageID = lastPageID - 1<<32 + 1
	lastPageID  = math.MaxUint64
	// pageRows is the largest number of rows in a page.
	pageRows = 64
)

// IsPage reports whether a number in the log belongs to the list of removed groups, and not to a group.
func IsPage(group uint64) bool { return group >= firstPageID }

func readRemoved(log *raftlog.Log) (*removedGroups, error) {
	r := &removedGroups{pageID: lastPageID, traces: map[uint64]belonging.Trace{}}
	for _, id := range slices.Backward(log.Groups()) {
		if !IsPage(id) {
			break
		}
		if err := log.Group(id).Err(); err != nil {
			r.page, r.pageID, r.lost = nil, id-1, err // this page is damaged, so begin a new one
			continue
		}
		r.page, r.pageID = nil, id
		if err := json.Unmarshal(log.Group(id).Note(), &r.page); err != nil {
			return nil, fmt.Errorf("replica: decoding the stored list of removed groups: %w", err)
		}
		for _, row := range r.page {
			if len(row) < 2 {
				return nil, fmt.Errorf("replica: the stored list of removed groups has a malformed row: %v", row)
			}
			r.all = append(r.all, [2]uint64(row))
			r.noteTrace(row)
		}
	}
	r.all.sort()
	return r, nil
}

// add adds a removed group to the list. It returns the page that has changed, encoded. The caller
// must store it as the note of group pageID.
// Without a trace, the group can never return.
func (r *removedGroups) add(group uint64, t *belonging.Trace) (pageID uint64, note []byte, err error) {
	row := []uint64{group, group}
	if t != nil {
		row = append(row, t.Removals, t.Term, t.Vote, t.Incarnation)
		for _, s := range t.Stays {
			row = append(row, uint64(s.Cluster), s.Number)
		}
	}
	r.all = r.all.with(group)
	r.noteTrace(row)
	r.page = append(slices.DeleteFunc(r.page, func(old []uint64) bool { return [2]uint64(old) == [2]uint64(row) }), row)
	if len(r.page) > pageRows {
		r.page = [][]uint64{row}
		r.pageID = r.pageID - 1
	}
	note, err = json.Marshal(r.page)
	return r.pageID, note, err
}

func (r *removedGroups) noteTrace(row []uint64) {
	const atStays = 6 // from there on, the row has pairs of a cluster and a number
	group := row[0]
	delete(r.traces, group)
	if len(row) < atStays {
		return
	}
	t := belonging.Trace{Removals: row[2], Term: row[3], Vote: row[4], Incarnation: row[5]}
	for rest := row[atStays:]; len(rest) >= 2; rest = rest[2:] {
		t.Stays = append(t.Stays, belonging.Stay{Cluster: wire.ClusterID(rest[0]), Number: rest[1]})
	}
	r.traces[group] = t
}

// ranges is an ordered set of numbers. For example, the element {3, 5} stands for 3, 4 and 5.
type ranges [][2]uint64

func (r ranges) has(n uint64) bool {
	i, found := r.search(n)
	inPreviousRange := i > 0 && r[i-1][1] >= n
	return found || inPreviousRange
}

// search finds the first element that begins at n or later, and reports whether it begins at n.
func (r ranges) search(n uint64) (int, bool) {
	return slices.BinarySearchFunc(r, n, func(row [2]uint64, n uint64) int { return cmp.Compare(row[0], n) })
}

// with adds n to r, and returns the result. r must not be used afterwards.
func (r ranges) with(n uint64) ranges {
	if r.has(n) {
		return r
	}
	i, _ := r.search(n)
	row := [2]uint64{n, n}
	from, to := i, i
	if i > 0 && r[i-1][1]+1 == n {
		from, row[0] = i-1, r[i-1][0]
	}
	if i < len(r) && r[i][0] == n+1 {
		to, row[1] = i+1, r[i][1]
	}
	return slices.Replace(r, from, to, row)
}

// sort brings ranges into order, and combines those without a gap between them.
func (r *ranges) sort() {
	slices.SortFunc(*r, func(a, b [2]uint64) int { return cmp.Compare(a[0], b[0]) })
	sorted := (*r)[:0]
	for _, row := range *r {
		if n := len(sorted); n > 0 && sorted[n-1][1]+1 >= row[0] {
			sorted[n-1][1] = max(sorted[n-1][1], row[1])
		} else {
			sorted = append(sorted, row)
		}
	}
	*r = sorted
}
