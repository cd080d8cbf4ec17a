package memfs

import (
	"maps"
	"slices"
)

// node is a file or a directory. Its name is stored in its parent, because it can change.
type node struct {
	// wasDurable is set once the node has had a durable name.
	wasDurable bool

	// These fields are for a file.
	content content
	durable content
	writes  []write // the unsynced ones, oldest first
	open    int     // how often the file is open

	// These fields are for a directory.
	names        map[string]*node
	durableNames map[string]*node
	// presumed is set if the FS has not created the directory.
	presumed bool
	// hidden is set for a presumed directory until MkdirAll names it. See isVisible.
	hidden bool
	// wasUsed is set once the directory has held a name.
	wasUsed bool
}

// write is a change of a file: it stores data at offset, or truncates the file there.
type write struct {
	time      uint64
	offset    int64
	data      []byte
	truncates bool
}

func (w write) apply(c *content) {
	if w.truncates {
		c.resize(w.offset)
	} else {
		c.put(w.offset, w.data)
	}
}

// tear applies those parts of the write that are left after a power failure.
func (w write) tear(c *content, left func() bool) {
	if w.truncates && left() {
		c.resize(w.offset)
	}
	for len(w.data) > 0 {
		size := min(int64(len(w.data)), sector-w.offset%sector)
		end := w.offset + size
		if left() {
			c.put(w.offset, w.data[:size])
		} else if end > c.size && left() {
			c.size = end
		}
		w.offset = end
		w.data = w.data[size:]
	}
}

func newDir() *node { return &node{names: map[string]*node{}, durableNames: map[string]*node{}} }

func (n *node) isDir() bool { return n != nil && n.names != nil }

// isVisible reports whether the node takes up its name. A hidden directory does so only while it holds
// something: a program that has merely looked into it may still create a file of that name.
func (n *node) isVisible() bool { return n != nil && (!n.hidden || !n.isEmpty()) }

func (n *node) isEmpty() bool {
	for _, child := range n.names {
		if child.isVisible() {
			return false
		}
	}
	return true
}

// isOpen reports whether the file is open, or a file below the directory.
func (n *node) isOpen() bool {
	for _, child := range n.names {
		if child.isOpen() {
			return true
		}
	}
	return n.open > 0
}

func (n *node) closeAll() {
	n.open = 0
	for _, child := range n.names {
		child.closeAll()
	}
}

// totalSize returns the bytes of the file, or of all files below the directory.
func (n *node) totalSize() int64 {
	size := n.content.size
	for _, child := range n.names {
		size += child.totalSize()
	}
	return size
}

func (n *node) add(w write) {
	w.apply(&n.content)
	n.writes = append(n.writes, w)
}

// syncWrites makes the writes up to a time durable.
func (n *node) syncWrites(upTo uint64) {
	done := 0
	for ; done < len(n.writes) && n.writes[done].time <= upTo; done++ {
		n.writes[done].apply(&n.durable)
	}
	n.writes = slices.Delete(n.writes, 0, done)
}

// dropWrites keeps the data written up to a time from ever becoming durable.
func (n *node) dropWrites(upTo uint64) {
	n.writes = slices.DeleteFunc(n.writes, func(w write) bool { return w.time <= upTo && !w.truncates })
}

// cut shortens the file durably.
func (n *node) cut(size int64) {
	n.content.cut(size)
	n.durable.cut(size)
	// No unsynced write may bring the lost part back.
	for i, w := range n.writes {
		n.writes[i].offset = min(w.offset, size)
		n.writes[i].data = w.data[:min(int64(len(w.data)), max(0, size-w.offset))]
	}
	n.writes = slices.DeleteFunc(n.writes, func(w write) bool { return len(w.data) == 0 && !w.truncates })
}

// losePower resets the node, and all below it, to the durable state and some parts of the unsynced writes.
func (n *node) losePower(left func() bool) {
	for _, w := range n.writes {
		w.tear(&n.durable, left)
	}
	n.writes = nil
	n.content = n.durable.clone()
	n.names = maps.Clone(n.durableNames)
	for _, name := range slices.Sorted(maps.Keys(n.names)) {
		n.names[name].losePower(left)
	}
}

// copies maps the nodes of an FS to those of its clone.
type copies map[*node]*node

func (c copies) node(n *node) *node {
	if n == nil || c[n] != nil {
		return c[n]
	}
	clone := *n
	c[n] = &clone
	clone.content = n.content.clone()
	clone.durable = n.durable.clone()
	clone.writes = slices.Clone(n.writes)
	clone.open = 0
	clone.names = c.names(n.names)
	clone.durableNames = c.names(n.durableNames)
	return &clone
}

func (c copies) names(names map[string]*node) map[string]*node {
	names = maps.Clone(names)
	for name, n := range names {
		names[name] = c.node(n)
	}
	return names
}

func (c copies) entry(e entry) entry { return entry{dir: c.node(e.dir), name: e.name} }

func (c copies) change(old change) change {
	clone := change{time: old.time, node: c.node(old.node), from: c.entry(old.from), to: c.entry(old.to), gone: c.node(old.gone)}
	for _, e := range old.way {
		clone.way = append(clone.way, c.entry(e))
	}
	return clone
}
