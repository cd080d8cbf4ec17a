package certs

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"
	"syscall"
	"unsafe"
)

// Linux stores an ACL in this extended attribute: a version, and then entries with a tag, permissions and an id.
const (
	aclAttribute   = "system.posix_acl_access"
	aclHeaderBytes = 4
	aclEntryBytes  = 8
	aclOwningGroup = 4
	maxACLBytes    = 64 << 10
)

// copyACL gives f the ACL of the file at path. If there is none, f loses the one that it has inherited from its
// directory. Unless both files have the same group, the group of f gets no permissions.
func copyACL(f *os.File, path string, sameGroup bool) (found bool, err error) {
	acl := make([]byte, maxACLBytes)
	size, err := syscall.Getxattr(path, aclAttribute, acl)
	if errors.Is(err, errors.ErrUnsupported) {
		return false, nil
	}
	// The calls take the descriptor, because the directory's owner could put a link in the place of f.
	name := append([]byte(aclAttribute), 0)
	if errors.Is(err, syscall.ENODATA) {
		if size, _, _ := syscall.Syscall6(syscall.SYS_FGETXATTR, f.Fd(), uintptr(unsafe.Pointer(&name[0])), 0, 0, 0, 0); int(size) <= 0 {
			return false, nil
		}
		_, _, errno := syscall.Syscall(syscall.SYS_FREMOVEXATTR, f.Fd(), uintptr(unsafe.Pointer(&name[0])), 0)
		return false, errorOf("fremovexattr", errno)
	}
	if err != nil {
		return false, os.NewSyscallError("getxattr", err)
	}
	for entry := range slices.Chunk(acl[aclHeaderBytes:size], aclEntryBytes) {
		if !sameGroup && binary.LittleEndian.Uint16(entry) == aclOwningGroup {
			binary.LittleEndian.PutUint16(entry[2:], 0)
		}
	}
	_, _, errno := syscall.Syscall6(syscall.SYS_FSETXATTR, f.Fd(), uintptr(unsafe.Pointer(&name[0])), uintptr(unsafe.Pointer(&acl[0])), uintptr(size), 0, 0)
	return true, errorOf("fsetxattr", errno)
}

func errorOf(call string, errno syscall.Errno) error {
	if errno == 0 {
		return nil
	}
	return os.NewSyscallError(call, errno)
}
