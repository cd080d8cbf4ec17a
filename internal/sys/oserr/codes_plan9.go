package oserr

import "syscall"

var (
	noRoom        []error
	noDescriptors = []error{syscall.EMFILE}
	inUse         = []error{syscall.EBUSY}
	refused       []error
	badSocket     = []error{syscall.EINVAL}
)
