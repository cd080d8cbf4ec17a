package memfs

import "slices"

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
	s.changes = append(s.changes, c)
}

// commitLast makes the latest change durable.
func (s *FS) commitLast() { s.commit(func(c change) bool { return c.time == s.clock }) }

// commit makes the chosen changes durable, and the earlier ones that they depend on. It calls chosen once
// for each change, oldest first.
func (s *FS) commit(chosen func(change) bool) {
	durable := make([]bool, len(s.changes))
	for i, c := range s.changes {
		durable[i] = chosen(c)
	}
	needed := dependencies{}
	for i, c := range slices.Backward(s.changes) {
		if durable[i] || needed.has(c.from) || needed.has(c.to) {
			durable[i] = true
			needed.add(c)
		}
	}
	var left []change
	for i, c := range s.changes {
		if durable[i] {
			c.apply(func(dir *node) map[string]*node { return dir.durableNames })
			c.node.wasDurable = true
		} else {
			left = append(left, c)
		}
	}
	s.changes = left
}

// dependencies holds the names whose earlier changes must be durable. An entry with an empty name stands
// for all names of its directory.
type dependencies map[entry]bool

func (d dependencies) has(e entry) bool { return e.dir != nil && (d[e] || d[entry{dir: e.dir}]) }

func (d dependencies) add(c change) {
	// After the renames a to b and b to c, the second one alone would leave the file at both a and c.
	d[c.from] = true
	d[c.to] = true
	// After a rename of d/a to b, the removal of d alone would lose the file.
	if c.gone.isDir() {
		d[entry{dir: c.gone}] = true
	}
	// After the creation of d, a rename of a to d/a alone would lose the file. That is allowed only
	// if it never had a durable name. A directory may hold files that had one.
	if c.node.wasDurable || c.node.isDir() {
		for _, e := range c.way {
			d[e] = true
		}
	}
}
