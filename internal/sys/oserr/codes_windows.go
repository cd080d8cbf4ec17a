package oserr

import "syscall"

const (
	tooManyOpenFiles  = syscall.Errno(4)
	sharingViolation  = syscall.Errno(32)
	handleDiskFull    = syscall.Errno(39)
	diskFull          = syscall.Errno(112)
	diskQuotaExceeded = syscall.Errno(1295)

	wsaBadFile        = syscall.Errno(10009)
	wsaInvalid        = syscall.Errno(10022)
	wsaTooManySockets = syscall.Errno(10024)
	wsaNotSocket      = syscall.Errno(10038)
	wsaRefused        = syscall.Errno(10061)
)

// Windows never returns the errors with names from Unix, but file systems and networks in tests do.
var (
	noRoom        = []error{diskFull, handleDiskFull, diskQuotaExceeded, syscall.ENOSPC, syscall.EDQUOT}
	noDescriptors = []error{tooManyOpenFiles, wsaTooManySockets, syscall.EMFILE, syscall.ENFILE}
	inUse         = []error{sharingViolation, syscall.EBUSY}
	refused       = []error{wsaRefused, syscall.ECONNREFUSED}
	badSocket     = []error{wsaBadFile, wsaInvalid, wsaNotSocket, syscall.EBADF, syscall.EINVAL, syscall.ENOTSOCK}
)
