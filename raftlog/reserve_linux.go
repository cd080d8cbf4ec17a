package raftlog

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/raft/raft/internal/sys/oserr"
)

const (
	btrfsMagic  = 0x9123683e
	xfsMagic    = 0x58465342
	openUnnamed = 0x400000 | syscall.O_DIRECTORY // O_TMPFILE
)

// newReserve returns an empty reserve on btrfs and XFS, and otherwise nil.
func newReserve(dir string) *reserve {
	var info syscall.Statfs_t
	if syscall.Statfs(dir, &info) != nil {
		return nil
	}
	btrfs := uint32(info.Type) == btrfsMagic
	if !btrfs && uint32(info.Type) != xfsMagic {
		return nil
	}
	f, err := os.OpenFile(dir, os.O_RDWR|openUnnamed, 0o600)
	if err != nil {
		return nil
	}
	return &reserve{space: unnamedFile{File: f, btrfs: btrfs}, essential: btrfs}
}

type unnamedFile struct {
	*os.File
	btrfs bool
}

var errNoReserve = fmt.Errorf("the file system needs %d MiB of free space as a reserve (it may be copy-on-write, where "+
	"even overwriting a file takes new space): %w", 2*reserveSize>>20, syscall.ENOSPC)

func (f unnamedFile) allocate() error {
	// XFS would take the remaining room before it fails. btrfs does not, and reports freed room late.
	var info syscall.Statfs_t
	if !f.btrfs && syscall.Fstatfs(int(f.Fd()), &info) == nil && info.Bavail*uint64(info.Bsize) < 2*reserveSize {
		return errNoReserve
	}
	// In two pieces, because btrfs frees an extent only as a whole.
	err := errors.Join(f.allocateAt(0), f.allocateAt(reserveSize))
	if oserr.NoRoom(err) {
		_ = f.Truncate(0)
		return errNoReserve
	}
	// After another error, the log does without the room, as on other file systems.
	_ = f.Truncate(reserveSize)
	return nil
}

func (f unnamedFile) allocateAt(offset int64) error {
	for {
		if err := syscall.Fallocate(int(f.Fd()), 0, offset, reserveSize); err != syscall.EINTR {
			return err
		}
	}
}
