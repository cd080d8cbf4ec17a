package oserr

import "syscall"

const (
	tooManyOpenFiles  = syscall.Errno(4)
	sharingViolation  = syscall.Errno(32)
	handleDiskFull    = syscall.Errno(39)
	diskFull          = syscall.Errno(112)
	diskQuotaExceeded = syscall.Errno(1295)
)

// Windows never returns the errors with names from Unix, but file systems in tests do.
var (
	noRoom        = []error{diskFull, handleDiskFull, diskQuotaExceeded, syscall.ENOSPC, syscall.EDQUOT}
	noDescriptors = []error{tooManyOpenFiles, syscall.EMFILE, syscall.ENFILE}
	inUse         = []error{sharingViolation, syscall.EBUSY}
)
