package memnet

import (
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

var (
	errRefused = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	// errWriteAfterReset also names the cause, for callers that match the text.
	errWriteAfterReset = fmt.Errorf("%w (%v)", os.NewSyscallError("write", syscall.EPIPE), syscall.ECONNRESET)
)

// A killed process runs on in a test, and might exit at an error that no real network returns. So its
// dials and connections fail with errors that every program must handle.
var (
	errKilled     = errors.New("the process was killed")
	errKilledDial = fmt.Errorf("%w (%w)", errRefused, errKilled)
)

func killedConnError(op string) error {
	return fmt.Errorf("%w (%w)", os.NewSyscallError(op, syscall.ECONNRESET), net.ErrClosed)
}
