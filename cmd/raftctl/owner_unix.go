//go:build unix

package main

import (
	"fmt"
	"os"
	"syscall"
)

// checkOwner refuses the directory of another user, who could not open the files that this process makes in it.
func checkOwner(dir string, info os.FileInfo) error {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 && stat.Uid != 0 {
		return fmt.Errorf("%s belongs to another user, who could not open files that root writes there: run raftctl with sudo -u '#%d'", dir, stat.Uid)
	}
	return nil
}
