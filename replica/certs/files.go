package certs

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raft/raft/internal/sys/wholefile"
)

// Root may renew the files that a member of another user loads. So a file keeps the owner and the group of the one
// that it replaces, and a new file or directory gets the owner of its parent. Only root may give a file away, so
// the errors of Chown are ignored. Chown is called only if needed, because a filter of system calls may kill for it.

func write(path string, data []byte, mode os.FileMode) error {
	dir := filepath.Dir(path)
	if err := makeDir(dir); err != nil {
		return err
	}
	return wholefile.Write(path, mode, func(w io.Writer) error {
		f := w.(*os.File)
		if old, err := os.Stat(path); err != nil {
			giveTo(f, userOf(dir))
		} else if err := keepAccess(f, mode, path, old); err != nil {
			return err
		}
		_, err := f.Write(data)
		return err
	})
}

// keepAccess gives f the owner and the group of the old file at path. A key that was shared with that group, or through
// an ACL, stays so. But one that all could read becomes private.
func keepAccess(f *os.File, mode os.FileMode, path string, old fs.FileInfo) error {
	const byGroup, byOthers = 0o040, 0o004
	made, err := f.Stat()
	if err != nil {
		return err
	}
	uid, gid := ownerOf(old)
	_, own := ownerOf(made)
	sameGroup := own == gid || f.Chown(-1, gid) == nil
	if mode&byOthers == 0 && old.Mode()&(byGroup|byOthers) == byGroup {
		// With an ACL, that bit belongs to its mask, and does not say whether the group may read.
		hasACL, err := copyACL(f, path, sameGroup)
		if err == nil && !hasACL && sameGroup && made.Mode()&byGroup == 0 {
			err = f.Chmod(mode | byGroup)
		}
		if err != nil {
			return fmt.Errorf("%s was not replaced, because the new file cannot get its permissions: %w", path, err)
		}
	}
	giveTo(f, uid)
	return nil
}

func giveTo(f *os.File, uid int) {
	if isRootActingFor(uid) {
		_ = f.Chown(uid, -1)
	}
}

func isRootActingFor(uid int) bool { return os.Geteuid() == 0 && uid > 0 }

// makeDir creates a directory and its parents, if they are missing.
func makeDir(dir string) error {
	parent := filepath.Dir(dir)
	if _, err := os.Lstat(dir); err == nil || parent == dir {
		return nil
	}
	if err := makeDir(parent); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if uid := userOf(parent); isRootActingFor(uid) {
		_ = os.Lchown(dir, uid, -1)
	}
	return nil
}

// userOf returns the owner of a directory, or -1.
func userOf(dir string) (uid int) {
	info, err := os.Stat(dir)
	if err != nil {
		return -1
	}
	uid, _ = ownerOf(info)
	return uid
}
