package main

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func accessOf(path string) string {
	info := must(os.Stat(path))
	stat := info.Sys().(*syscall.Stat_t)
	return fmt.Sprintf("%d:%d %o", stat.Uid, stat.Gid, info.Mode().Perm())
}

func pathsBelow(dir string) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		paths = append(paths, path)
		return nil
	})
	return paths
}

// rootInDirOf returns root, in a working directory of another user.
func rootInDirOf(t *testing.T, uid int) *user {
	t.Chdir(t.TempDir())
	if os.Geteuid() != 0 || os.Chown(".", uid, uid) != nil {
		t.Skip("only root can give files to another user")
	}
	return &user{t: t}
}

func TestCertsLeaveFilesToTheirOwner(t *testing.T) {
	const owner = 1234
	u := rootInDirOf(t, owner)
	u.expect(0, "certs issue a.example")
	assert.Equal(t, "0:0 600", accessOf("certs/ca.key"), "a new directory for the CA has no other owner yet")

	for _, path := range pathsBelow("certs") {
		require.NoError(t, os.Chown(path, owner, owner))
	}
	require.NoError(t, os.Remove("certs/members/ca.crt"))
	for _, command := range []string{"renew", "issue b.example", "issue c.example --name other", "rotate", "renew", "drop-former"} {
		u.expect(0, "certs "+command)
		for _, path := range pathsBelow("certs") {
			assert.Regexp(t, "^1234:", accessOf(path), "%s after %s", path, command)
		}
	}
	assert.Equal(t, "1234:1234 600", accessOf("certs/ca.key"))
}

func TestRenewalSharesKeyOnlyWithItsGroup(t *testing.T) {
	u := rootInDirOf(t, 1234)
	u.expect(0, "certs issue a.example")
	const key = "certs/members/tls.key"
	for mode, want := range map[os.FileMode]string{0o600: "0:77 600", 0o640: "0:77 640", 0o660: "0:77 640", 0o644: "0:77 600"} {
		require.NoError(t, os.Chown(key, 0, 77))
		require.NoError(t, os.Chmod(key, mode))
		u.expect(0, "certs renew")
		assert.Equal(t, want, accessOf(key), "before: %o", mode)
	}
}
