//go:build unix

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
)

// checkOwner refuses the directory of another user, who could not open the files that this process makes in it.
// The directory itself may be a volume of root, so the owner of the log counts, too.
func checkOwner(dir string) error {
	for _, path := range []string{dir, filepath.Join(dir, "log")} {
		info, err := os.Stat(path)
		if err != nil {
			continue // replica.Inspect reports it
		}
		if stat, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 && stat.Uid != 0 {
			return fmt.Errorf("%s belongs to another user, who could not open files that root writes there: run raftctl with sudo -u '#%d'", path, stat.Uid)
		}
	}
	return nil
}
