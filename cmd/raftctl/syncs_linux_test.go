package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/syncs"
	"github.com/raft/raft/replica/admin"
)

// bubbleTime is the timestamp at the start of a synctest bubble.
const bubbleTime = "20000101T000000Z"

func silentSession() *session {
	return &session{Console: cli.Console{Out: io.Discard, Err: io.Discard, Env: func(string) string { return "" }}}
}

func TestDirectoryOfBackupsIsDurable(t *testing.T) {
	syncs.EachFailure(t, func(_ *testing.T, d *syncs.Disk) {
		d.Write("backups", "", func(path string) error { return errors.Join(os.RemoveAll(path), makeBackupDir(path)) })
	})
}

func TestCopyBeforeRecoveryIsDurable(t *testing.T) {
	syncs.EachFailure(t, func(t *testing.T, d *syncs.Disk) {
		dir := filepath.Join(d.Root, "data")
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "log"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "log", "file"), []byte("entries"), 0o600))
		synctest.Test(t, func(t *testing.T) {
			d.Write("data.before-recovery-"+bubbleTime+"/log/file", "entries", func(string) error {
				return silentSession().copyBeforeRecovery(t.Context(), dir)
			})
		})
	})
}

func TestSettingAsideIsDurable(t *testing.T) {
	syncs.EachFailure(t, func(t *testing.T, d *syncs.Disk) {
		dir := filepath.Join(d.Root, "data")
		synctest.Test(t, func(*testing.T) {
			d.Write("data.aside-"+bubbleTime, "", func(string) error {
				if err := os.Mkdir(dir, 0o700); err != nil {
					return err
				}
				info, err := os.Lstat(dir)
				if err != nil {
					return err
				}
				held := &heldDir{dataDir: dataDir{path: dir}, info: info}
				return silentSession().renameAside(&approval{heldDir: held, status: &admin.Status{}})
			})
		})
	})
}
