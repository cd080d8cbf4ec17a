package memfs

import (
	"cmp"
	"maps"
	"slices"
)

// entry is a name in a directory. The zero entry stands for none.
type entry struct {
	dir  *node
	name string
}

// node returns what has the name now, or nil.
func (e entry) node() *node { return e.dir.names[e.name] }

// change moves a node from one name to another. A creation has no from, and a removal has no to.
type change struct {
	time     uint64
	node     *node
	from, to entry
	// gone is the node that the change removes or replaces, or nil.
	gone *node
	// way holds the names of the directories above to, if the node is presumed or comes from another directory.
	way []entry
}

func (c change) apply(namesOf func(dir *node) map[string]*node) {
	if c.from.dir != nil {
		delete(namesOf(c.from.dir), c.from.name)
	}
	if c.to.dir != nil {
		namesOf(c.to.dir)[c.to.name] = c.node
	}
}

// record performs a change, which is not yet durable.
func (s *FS) record(c change) {
	c.time = s.tick()
	c.apply(func(dir *node) map[string]*node { return dir.names })
	if c.to.dir != nil {
		c.to.dir.wasUsed = true
	}
	s.unsynced.add(c)
}

// commitLast makes the latest change durable.
func (s *FS) commitLast() { s.unsynced.commit([]uint64{s.clock}) }

// journal holds the unsynced changes of names, which a power failure may undo. A program may never sync
// some directories, so a commit visits only the changes that it makes durable.
type journal struct {
	byTime map[uint64]change
	// byName holds the times of the changes of each name in each directory, oldest first.
	byName map[*node]map[string][]uint64
}

func newJournal() journal {
	return journal{byTime: map[uint64]change{}, byName: map[*node]map[string][]uint64{}}
}

func (j journal) add(c change) {
	j.byTime[c.time] = c
	for _, e := range []entry{c.from, c.to} {
		if e.dir == nil {
			continue
		}
		if j.byName[e.dir] == nil {
			j.byName[e.dir] = map[string][]uint64{}
		}
		j.byName[e.dir][e.name] = append(j.byName[e.dir][e.name], c.time)
	}
}

// times returns the times of all changes, oldest first.
func (j journal) times() []uint64 { return slices.Sorted(maps.Keys(j.byTime)) }

// commitIf commits the chosen changes. It calls chosen once for each change, oldest first.
func (j journal) commitIf(chosen func(time uint64) bool) {
	var times []uint64
	for _, time := range j.times() {
		if chosen(time) {
			times = append(times, time)
		}
	}
	j.commit(times)
}

// commitDir commits the changes in a directory up to a time.
func (j journal) commitDir(dir *node, upTo uint64) { j.commit(j.takeDir(dir, upTo)) }

// commit makes changes durable, and the earlier ones that they depend on.
func (j journal) commit(times []uint64) {
	var durable []change
	for i := 0; i < len(times); i++ {
		if c, unsynced := j.byTime[times[i]]; unsynced {
			delete(j.byTime, c.time)
			durable = append(durable, c)
			times = append(times, j.takeDependencies(c)...)
		}
	}
	slices.SortFunc(durable, func(a, b change) int { return cmp.Compare(a.time, b.time) })
	for _, c := range durable {
		c.apply(func(dir *node) map[string]*node { return dir.durableNames })
		c.node.wasDurable = true
	}
}

// takeDependencies takes c, and the earlier changes that must be durable if c is.
func (j journal) takeDependencies(c change) []uint64 {
	// After the renames a to b and b to c, the second one alone would leave the file at both a and c.
	times := slices.Concat(j.take(c.from, c.time), j.take(c.to, c.time))
	// After a rename of d/a to b, the removal of d alone would lose the file.
	if c.gone.isDir() {
		times = append(times, j.takeDir(c.gone, c.time)...)
	}
	// After the creation of d, a rename of a to d/a alone would lose the file. That is allowed only
	// if it never had a durable name. A directory may hold files that had one.
	if c.node.wasDurable || c.node.isDir() {
		for _, e := range c.way {
			times = append(times, j.take(e, c.time)...)
		}
	}
	return times
}

// takeDir is like take, for all names of a directory.
func (j journal) takeDir(dir *node, upTo uint64) (times []uint64) {
	for name := range j.byName[dir] {
		times = append(times, j.take(entry{dir: dir, name: name}, upTo)...)
	}
	return times
}

// take removes the changes of a name up to a time from byName, and returns their times. The caller must
// commit them.
func (j journal) take(e entry, upTo uint64) []uint64 {
	names := j.byName[e.dir]
	times := names[e.name]
	n, _ := slices.BinarySearch(times, upTo+1)
	if n < len(times) {
		names[e.name] = times[n:]
	} else {
		delete(names, e.name)
	}
	if len(names) == 0 {
		delete(j.byName, e.dir)
	}
	return times[:n:n]
}
