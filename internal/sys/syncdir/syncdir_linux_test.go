package syncdir_test

import (
	"os"
	"testing"

	"github.com/raft/raft/internal/sys/syncdir"
	"github.com/raft/raft/internal/testing/syncs"
)

func TestPowerFailureLeavesSyncedName(t *testing.T) {
	syncs.EachFailure(t, func(_ *testing.T, d *syncs.Disk) {
		d.Write("name", "", func(path string) error {
			if err := os.MkdirAll(path, 0o700); err != nil {
				return err
			}
			return syncdir.Sync(d.Root)
		})
	})
}
