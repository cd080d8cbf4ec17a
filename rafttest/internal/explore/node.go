package explore

import "encoding/binary"

// maxExplored is the largest number of members in a model.
const maxExplored = 5

// expense is a kind of event that the budget limits.
type expense uint8

const (
	free expense = iota
	spendTimeout
	spendTick
	spendProposal
	spendRead
	spendChange
	spendTransfer
	spendCompaction
	spendCrash
	spendDrop
	spendDuplicate
	spendReorder
	spendStall
	spendHook
	// expenses is the length of node.used. It is a multiple of 8, because worker.fingerprint reads
	// that array 8 bytes at a time.
	expenses = 16
)

// node is one state of the cluster. The fields members, truth and links refer to values in the
// explorer's pools, by number. Each link lists its messages, oldest first.
type node struct {
	used [expenses]uint8
	// stalled is set for each member whose disk completes no write until the member crashes.
	stalled [maxExplored]bool
	// ahead is the number of ticks by which each member's clock is ahead of the slowest clock.
	ahead   [maxExplored]uint8
	members [maxExplored]uint32
	truth   uint32
	links   [maxExplored * maxExplored][]uint32
}

func linkNumber(from, to uint64) int { return int(from-1)*maxExplored + int(to-1) }

// append adds a short encoding of n to words. size is the number of members.
func (n *node) append(words []uint32, size int) []uint32 {
	words = appendBytes(words, n.used[1:])
	words = appendBytes(words, n.ahead[:size])
	words = append(words, n.members[:size]...)
	words = append(words, n.truth)
	at := len(words)
	words = append(words, 0)
	for i, stalled := range n.stalled[:size] {
		if stalled {
			words[at] |= 1 << (maxExplored*maxExplored + i)
		}
	}
	for from := range size {
		for to := range size {
			if link := n.links[from*maxExplored+to]; len(link) > 0 {
				words[at] |= 1 << (from*maxExplored + to)
				words = append(words, uint32(len(link)))
				words = append(words, link...)
			}
		}
	}
	return words
}

// read decodes n from words. Afterwards, n.links refer to the memory of words.
func (n *node) read(words []uint32, size int) {
	words = readBytes(words, n.used[1:])
	words = readBytes(words, n.ahead[:size])
	copy(n.members[:size], words)
	n.truth = words[size]
	present := words[size+1]
	words = words[size+2:]
	for i := range size {
		n.stalled[i] = present&(1<<(maxExplored*maxExplored+i)) != 0
	}
	for i := range n.links {
		n.links[i] = nil
		if present&(1<<i) != 0 {
			length := words[0]
			n.links[i] = words[1 : 1+length : 1+length]
			words = words[1+length:]
		}
	}
}

func appendBytes(words []uint32, b []uint8) []uint32 {
	for i := 0; i < len(b); i += 4 {
		var w uint32
		for k := i; k < min(i+4, len(b)); k++ {
			w |= uint32(b[k]) << (8 * (k - i))
		}
		words = append(words, w)
	}
	return words
}

func readBytes(words []uint32, b []uint8) []uint32 {
	for i := range b {
		b[i] = uint8(words[i/4] >> (8 * (i % 4)))
	}
	return words[(len(b)+3)/4:]
}

// fingerprint returns a hash of n that does not depend on the names of the members. To get it, the
// function hashes n under every renaming of the members, and picks the smallest hash.
func (w *worker) fingerprint(n *node) fingerprint {
	x, sums := w.explorer, w.sums
	clear(sums)
	add := func(prints []fingerprint, place int) {
		for i := range sums {
			sums[i].plus(prints[i], place)
		}
	}
	add(x.truths.at(n.truth).prints, 0)
	for i := range x.size {
		m := x.members.at(n.members[i])
		place := int(n.ahead[i]) << 1
		if n.stalled[i] {
			place |= 1
		}
		add(m.prints, place)
		for k := range m.memories {
			if g := &m.memories[k]; matters(&g.Memory, &m.facts, &x.members.at(n.members[g.To-1]).facts) {
				add(g.prints, 0)
			}
		}
	}
	for i := range n.links {
		for k, id := range n.links[i] {
			add(x.messages.at(id).prints, k)
		}
	}
	least := sums[0]
	for _, f := range sums[1:] {
		if f.compare(least) < 0 {
			least = f
		}
	}
	for i := 0; i < len(n.used); i += 8 {
		least = least.mixed(binary.LittleEndian.Uint64(n.used[i:]))
	}
	return least
}
