//go:build !windows && !plan9

package oserr

import "syscall"

var (
	noRoom        = []error{syscall.ENOSPC, syscall.EDQUOT}
	noDescriptors = []error{syscall.EMFILE, syscall.ENFILE}
	inUse         = []error{syscall.EBUSY}
	refused       = []error{syscall.ECONNREFUSED}
	badSocket     = []error{syscall.EBADF, syscall.EINVAL, syscall.ENOTSOCK}
)
