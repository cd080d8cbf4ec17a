package raftlog

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// While a program starts a child process, the child briefly has copies of all its descriptors. Such
// a copy must not keep a closed log locked.
func TestLockEndsDespiteCopiedDescriptor(t *testing.T) {
	name := filepath.Join(t.TempDir(), lockName)
	lock, err := lockFile(name)
	require.NoError(t, err)
	copied, err := syscall.Dup(int(lock.(interface{ Fd() uintptr }).Fd()))
	require.NoError(t, err)
	defer syscall.Close(copied)
	require.NoError(t, lock.Close())

	lock, err = lockFile(name)
	require.NoError(t, err)
	require.NoError(t, lock.Close())
}
