//go:build darwin || dragonfly || freebsd || linux || netbsd || openbsd

package main

import (
	"os"
	"path/filepath"
	"syscall"
)

// giveToOwnerOf hands a file that root has made to the owner of another, whose next run must be able to read it.
// If that fails, as on a share that ignores root, the file is still a good backup.
func giveToOwnerOf(f *os.File, other string) {
	if info, err := os.Stat(other); err == nil && os.Geteuid() == 0 {
		if uid := info.Sys().(*syscall.Stat_t).Uid; uid != 0 { // a filter of system calls may kill for a needless Chown
			_ = f.Chown(int(uid), -1)
		}
	}
}

// giveDirToOwnerOf is like giveToOwnerOf. It follows no link that has taken the place of the new directory.
func giveDirToOwnerOf(dir, other string) {
	if f, err := os.OpenFile(filepath.Clean(dir), os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0); err == nil {
		defer f.Close()
		giveToOwnerOf(f, other)
	}
}

// markInUse locks a file until it is closed, or its process ends. Some file systems have no locks.
func markInUse(f *os.File) { _ = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// isInUse reports whether a run holds the lock of markInUse.
func isInUse(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB) == syscall.EWOULDBLOCK
}
