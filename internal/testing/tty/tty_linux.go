package tty

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// Typing returns a pseudo-terminal on which a text has been typed. Use it as a program's standard input.
func Typing(t *testing.T, text string) *os.File {
	keyboard := open(t, "/dev/ptmx")
	var number, locked int32
	for request, argument := range map[uintptr]*int32{syscall.TIOCGPTN: &number, syscall.TIOCSPTLCK: &locked} {
		_, _, errno := syscall.Syscall(syscall.SYS_IOCTL, keyboard.Fd(), request, uintptr(unsafe.Pointer(argument)))
		require.Zero(t, errno)
	}
	terminal := open(t, fmt.Sprint("/dev/pts/", number))
	_, err := keyboard.WriteString(text)
	require.NoError(t, err)
	return terminal
}

func open(t *testing.T, name string) *os.File {
	f, err := os.OpenFile(name, os.O_RDWR|syscall.O_NOCTTY, 0)
	require.NoError(t, err)
	t.Cleanup(func() { _ = f.Close() })
	return f
}
