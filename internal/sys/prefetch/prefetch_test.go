package prefetch

import "testing"

// Loading memory ahead must never fail, whatever the pointer.
func TestObjectAcceptsAnyPointer(t *testing.T) {
	Object[[1 << 20]byte](nil)
	Object(&struct{}{})
	Object(new(byte))
	Object(new([4096]byte))
}
