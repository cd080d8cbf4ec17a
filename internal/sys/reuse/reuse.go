// Package reuse empties slices for their next use, unless they have grown too large to keep.
package reuse

import (
	"slices"
	"unsafe"
)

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

// MaxBuffer is the size up to which Buffer keeps bytes. It is enough for all proposals of a member.
const MaxBuffer = 32 << 20

// Buffer is like Slice, for bytes that pass in large amounts. Its caller must free the result now and then.
func Buffer(b []byte) []byte {
	if cap(b) > MaxBuffer {
		return nil
	}
	return b[:0]
}

// Grow makes room for n more elements. It doubles a large slice, which append would grow in small steps.
func Grow[S ~[]E, E any](s S, n int) S {
	if cap(s)-len(s) >= n {
		return s
	}
	return slices.Grow(s, max(n, len(s)))
}
