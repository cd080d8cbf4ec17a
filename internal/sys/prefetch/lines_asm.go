//go:build amd64 || arm64

package prefetch

import "unsafe"

// lines begins to load the cache lines from p to p+size.
//
//go:noescape
func lines(p unsafe.Pointer, size uintptr)
