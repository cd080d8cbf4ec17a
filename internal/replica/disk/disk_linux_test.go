package disk

import (
	"testing"

	"github.com/raft/raft/internal/testing/syncs"
)

func TestPowerFailureLeavesNewDirectories(t *testing.T) {
	syncs.EachFailure(t, func(_ *testing.T, d *syncs.Disk) { d.Write("a/b/c", "", MakeDir) })
}
