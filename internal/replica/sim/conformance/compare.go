package conformance

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
)

// The roots of paths that do not begin at the machine.
const (
	snapshotRoot = "snapshot"
	readRoot     = "Read()"
	resultRoot   = "result"
)

// difference is a place at which two states differ. A text is "" if that state has nothing there.
type difference struct {
	place
	want, have string
	isType     bool
}

// differences compares two states. Fields of the machine come first, and short paths before long ones.
func differences(want, have state) (list []difference) {
	for path, w := range want {
		if h := have[path]; h.text != w.text {
			list = append(list, difference{place: w.place, want: w.text, have: h.text, isType: w.isType})
		}
	}
	for path, h := range have {
		if _, both := want[path]; !both {
			list = append(list, difference{place: h.place, have: h.text, isType: h.isType})
		}
	}
	rank := func(d difference) int {
		return slices.IndexFunc([]string{snapshotRoot, readRoot}, func(r string) bool { return within(d.field, r) })
	}
	slices.SortFunc(list, func(a, b difference) int {
		return cmp.Or(rank(a)-rank(b), len(a.path)-len(b.path), cmp.Compare(a.path, b.path), cmp.Compare(a.want, b.want))
	})
	return list
}

// changesType reports whether an `any` holds values of two different types.
func (d difference) changesType() bool { return d.isType && d.want != "" && d.have != "" }

func (d difference) String() string {
	want := cmp.Or(d.want, "unset")
	have := cmp.Or(d.have, "unset")
	if want != have && shorten(want) == shorten(have) {
		same := 0
		for same < min(len(want), len(have)) && want[same] == have[same] {
			same++
		}
		from := max(0, same-20)
		want = "..." + strings.ToValidUTF8(want[from:], "")
		have = "..." + strings.ToValidUTF8(have[from:], "")
	}
	return fmt.Sprintf("%s is %s instead of %s", d.path, shorten(have), shorten(want))
}

// finding returns the difference as a finding. The example begins with where.
func (d difference) finding(c cause, at int, where string) finding {
	return finding{cause: c, at: at, example: where + ", " + d.String(), field: d.field, name: d.name}
}

func findings(list []difference, c cause, at int, where string) (found []finding) {
	for _, d := range list {
		found = append(found, d.finding(c, at, where))
	}
	return found
}

// isLocal reports whether the user has declared that members may differ in a field.
func (t *Tester) isLocal(field string) bool {
	return slices.ContainsFunc(t.local, func(name string) bool {
		return strings.Contains(strings.ToLower("."+field+"."), strings.ToLower("."+name+"."))
	})
}

func (t *Tester) withoutLocal(list []difference) []difference {
	return slices.DeleteFunc(list, func(d difference) bool { return t.isLocal(d.field) })
}

// repetitions is how often a difference must recur. Two samples of the same random value are a
// given pair of different values with a chance of at most 1/4. So noise passes once in 4^16 tries.
const repetitions = 16

// steady returns the elements that every call of sample returns.
func steady[E comparable](sample func() []E) []E {
	list := sample()
	for i := 1; i < repetitions && len(list) > 0; i++ {
		again := map[E]bool{}
		for _, e := range sample() {
			again[e] = true
		}
		list = slices.DeleteFunc(list, func(e E) bool { return !again[e] })
	}
	return list
}

// except returns the findings about fields that have no finding in noise.
func except(list, noise []finding) []finding {
	return slices.DeleteFunc(list, func(f finding) bool {
		return slices.ContainsFunc(noise, func(n finding) bool { return n.field == f.field })
	})
}

// likeness says how much of two snapshots must be the same.
type likeness bool

const (
	// sameMeaning is for copies with different pasts. An encoding may tell nil from empty.
	sameMeaning likeness = false
	// sameBytes is for copies with the same past. Their snapshots have the same bytes, in any order.
	sameBytes likeness = true
)

// compare returns the differences between the states in two snapshots.
func (t *Tester) compare(want, have snapshot, l likeness) []difference {
	t.large = t.large || len(want.data) > largeSnapshot
	if bytes.Equal(want.data, have.data) {
		return nil
	}
	if t.persistent && l == sameMeaning && bytes.Equal(sorted(want.data), sorted(have.data)) {
		return nil // most likely the order of a map, and a view on disk is slow
	}
	a, b := t.view(want, l), t.view(have, l)
	list := t.withoutLocal(differences(a, b))
	if len(list) > 0 {
		// If two views of one snapshot differ, the field comes from New or Restore.
		noise := differences(a, t.view(want, l))
		list = slices.DeleteFunc(list, func(d difference) bool {
			return slices.ContainsFunc(noise, func(n difference) bool { return n.path == d.path })
		})
	}
	return list
}

func sorted(data []byte) []byte {
	var counts [256]int
	for _, b := range data {
		counts[b]++
	}
	out := make([]byte, 0, len(data))
	for b, n := range counts {
		for range n {
			out = append(out, byte(b))
		}
	}
	return out
}

// view returns the state in a snapshot, whatever its encoding. It restores the snapshot in a new machine.
func (t *Tester) view(s snapshot, l likeness) state {
	c := t.startFrom(s)
	defer c.close()
	return c.view(l)
}

// view returns the fields of a copy, a snapshot of it, and a read.
func (c *instance) view(l likeness) state {
	view := c.fields()
	data := c.snapshot().data
	if len(data) > largeSnapshot {
		// Too slow to take apart.
	} else if tree := fromJSON(data); tree != nil {
		maps.Copy(view, tree)
	} else if l == sameBytes && !c.t.persistent && len(c.t.local) == 0 {
		// The pages of a database may differ in any way, and bytes do not show which field is local.
		text := fmt.Sprintf("%d bytes with the checksum %x", len(data), crc32.ChecksumIEEE(sorted(data)))
		view[snapshotRoot] = leaf{place: root(snapshotRoot), text: text}
	}
	maps.Copy(view, takeApart(readRoot, c.read(), nil))
	return view
}

// comparesAt reports whether an experiment compares snapshots after n commands of a script. A
// later command may hide a difference, but each snapshot takes time.
func (t *Tester) comparesAt(n int, s script) bool {
	if n == len(s.commands) {
		return true
	}
	earlySample := n == 0 || n == 2 || n == 6
	return !t.large && (earlySample || n == s.cut)
}

// readsAt reports whether an experiment reads after n commands. On disk, each read costs a Commit.
func (t *Tester) readsAt(n int, s script) bool { return !t.persistent || t.comparesAt(n, s) }
