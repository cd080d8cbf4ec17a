//go:build unix

package driver

import "golang.org/x/sys/unix"

// forbidAccess makes each access to whole pages of mapped memory a fault.
func forbidAccess(region []byte) error { return unix.Mprotect(region, unix.PROT_NONE) }
