//go:build unix

package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	osuser "os/user"
	"path/filepath"
	"runtime"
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
		stat, ok := info.Sys().(*syscall.Stat_t)
		runsAsRoot := os.Geteuid() == 0
		if ok && runsAsRoot && stat.Uid != 0 {
			return fmt.Errorf("refusing to run as root, because %s belongs to another user, who would be unable to "+
				"open files that root writes there: %s", path, asOwner(dir, stat.Uid, stat.Gid))
		}
	}
	return nil
}

// recreateForOwner makes an empty directory like the renamed one, if root has renamed that of another user.
// That user may lack the right to write the parent, as in /var/lib.
func recreateForOwner(dir, renamed string) error {
	if checkOwner(renamed) == nil {
		return nil
	}
	was, err := os.Stat(renamed)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); errors.Is(err, fs.ErrExist) {
		return nil // a supervisor has started the member already
	} else if err != nil {
		return err
	}
	made, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	owner := was.Sys().(*syscall.Stat_t)
	return errors.Join(made.Chown(int(owner.Uid), int(owner.Gid)), made.Chmod(was.Mode()), made.Close())
}

// asOwner says how to run raftctl as the owner of dir. With systemd's DynamicUser, or the volume of a container,
// sudo does not know that user, and only root may pass the directories above.
func asOwner(dir string, uid, gid uint32) string {
	become := fmt.Sprintf("sudo -u '#%d'", uid)
	if _, err := osuser.LookupId(fmt.Sprint(uid)); err != nil && runtime.GOOS == "linux" {
		become = fmt.Sprintf("setpriv --reuid=%d --regid=%d --clear-groups", uid, gid)
	}
	if mayReach(dir, uid, gid) {
		return "run raftctl with " + become
	}
	return fmt.Sprintf(`the owner cannot access the parent directories, so change to %s as root. From there, `+
		`run raftctl with %s, and pass "." as the directory`, dir, become)
}

// mayReach reports whether the modes of the directories above dir let a user pass.
func mayReach(dir string, uid, gid uint32) bool {
	dir, err := filepath.Abs(dir)
	if err == nil {
		dir, err = filepath.EvalSymlinks(dir)
	}
	for err == nil && dir != "/" {
		dir = filepath.Dir(dir)
		var stat syscall.Stat_t
		err = syscall.Stat(dir, &stat)
		if !mayEnter(&stat, uid, gid) {
			return false
		}
	}
	return err == nil
}

func mayEnter(dir *syscall.Stat_t, uid, gid uint32) bool {
	const byOwner, byGroup, byOthers = 0o100, 0o010, 0o001
	switch {
	case dir.Uid == uid:
		return dir.Mode&byOwner != 0
	case dir.Gid == gid:
		return dir.Mode&byGroup != 0
	}
	return dir.Mode&byOthers != 0
}
