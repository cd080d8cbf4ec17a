// Package reuse empties slices for their next use, unless they have grown too large to keep.
package reuse

import "unsafe"

// MaxKept is the size in bytes up to which a slice is reused. Larger slices are freed, so that the
// memory for a burst is not tied up for ever.
const MaxKept = 1 << 20

// Emptied returns s without its elements, to be used again. It returns nil if s is too large.
func Emptied[S ~[]E, E any](s S) S {
	clear(s)
	return Slice(s)
}

// Slice does the same as emptied, but does not clear the elements. Use it for elements without
// pointers.
func Slice[S ~[]E, E any](s S) S {
	var e E
	if cap(s)*int(unsafe.Sizeof(e)) > MaxKept {
		return nil
	}
	return s[:0]
}
