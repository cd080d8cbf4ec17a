package explore

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
)

// fingerprint is a hash of 128 bits, which identifies a state or a part of one. Among a hundred
// million different states, the probability that any two have the same fingerprint is below 10^-22.
type fingerprint struct{ hi, lo uint64 }

func digest(b []byte) fingerprint {
	sum := sha256.Sum256(b)
	return fingerprint{hi: binary.LittleEndian.Uint64(sum[:]), lo: binary.LittleEndian.Uint64(sum[8:])}
}

// plus adds to f the fingerprint of the part at position i of a sequence. The sum does not depend
// on the order of the calls. But it does depend on each part's position, because plus multiplies
// the part's fingerprint by an odd factor that is derived from i.
func (f *fingerprint) plus(part fingerprint, i int) {
	factor := placeFactor*uint64(i) + 1
	f.hi += part.hi * factor
	f.lo += part.lo * factor
}

// placeFactor has random-looking bits. It is even, so that placeFactor*i+1 is always odd.
const placeFactor = 0x9e3779b97f4a7c16

// mixed returns a fingerprint of f and n together.
func (f fingerprint) mixed(n uint64) fingerprint {
	hi, lo := bits.Mul64(f.hi^n, 0xa0761d6478bd642f)
	f.hi = hi ^ lo
	hi, lo = bits.Mul64(f.lo^n, 0xe7037ed1a0b428db)
	f.lo = hi ^ lo ^ bits.RotateLeft64(f.hi, 32)
	return f
}

func (f fingerprint) compare(g fingerprint) int {
	return cmp.Or(cmp.Compare(f.hi, g.hi), cmp.Compare(f.lo, g.lo))
}

// naming gives members new ids: the element at index id is the new id of member id.
type naming [maxExplored + 1]uint64

func (r *naming) of(id uint64) uint64 {
	if id < uint64(len(r)) {
		return r[id]
	}
	return id
}

// namings returns one naming for each permutation of the given members. The first one changes no
// id.
func namings(alike []uint64) []naming {
	var all []naming
	var same naming
	for i := range same {
		same[i] = uint64(i)
	}
	var choose func(r naming, k int)
	choose = func(r naming, k int) {
		if k == len(alike) {
			all = append(all, r)
			return
		}
		for i := k; i < len(alike); i++ {
			next := r
			next[alike[k]], next[alike[i]] = r[alike[i]], r[alike[k]]
			choose(next, k+1)
		}
	}
	choose(same, 0)
	return all
}
