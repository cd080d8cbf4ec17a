// Package prefetch tells the processor which memory the program will need soon. A process with
// thousands of groups has more data than fit into the processor's caches. Without this package, it
// would spend more time waiting for memory.
package prefetch

import "unsafe"

// Ahead returns the element of s that a loop will reach a few steps after element i, or nil if
// there is none. If the loop prefetches that element's data now, they are loaded by the time it
// gets there.
func Ahead[E any](s []E, i int) *E {
	const distance = 4
	if i+distance < len(s) {
		return &s[i+distance]
	}
	return nil
}

// Object begins to load the object that p points to, and returns at once. p may be nil.
func Object[T any](p *T) { lines(unsafe.Pointer(p), unsafe.Sizeof(*p)) }
