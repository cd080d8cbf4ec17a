package archive

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/syncs"
)

// put stores an object as a process would that has just started.
func put(d *syncs.Disk, root, name, content string) {
	store := &dir{root: filepath.Join(d.Root, root)}
	d.Write(filepath.Join(root, name), content, func(string) error {
		if err := Init(store.root); err != nil {
			return err
		}
		return store.put(name, strings.NewReader(content))
	})
}

func TestPowerFailureLeavesStoredObjects(t *testing.T) {
	for name, tt := range map[string]struct {
		root    string
		left    string // directories that another Put has made, but not synced
		objects []string
	}{
		"a new archive":          {root: "a/b", objects: []string{"0/1/x"}},
		"further objects":        {objects: []string{"0/1/x", "0/1/y", "0/2/x", "z"}},
		"the same object again":  {objects: []string{"0/x", "0/x"}},
		"after a killed process": {left: "0/1", objects: []string{"0/1/x"}},
	} {
		t.Run(name, func(t *testing.T) {
			syncs.EachFailure(t, func(t *testing.T, d *syncs.Disk) {
				require.NoError(t, os.MkdirAll(filepath.Join(d.Root, tt.left), 0o700))
				for _, object := range tt.objects {
					put(d, tt.root, object, "content of "+object)
				}
			})
		})
	}
}

func TestPowerFailureLeavesInitializedArchive(t *testing.T) {
	syncs.EachFailure(t, func(t *testing.T, d *syncs.Disk) {
		d.Write(markerName, "", func(string) error { return Init(d.Root) })
		require.GreaterOrEqual(t, d.Syncs, 2, "one for the marker, and one for its name")
	})
}

func TestLargeObjectIsSyncedInPieces(t *testing.T) {
	syncs.EachFailure(t, func(t *testing.T, d *syncs.Disk) {
		put(d, "", "x", strings.Repeat("x", 8<<20+1))
		require.GreaterOrEqual(t, d.Syncs, 6, "two for Init, two for directories, and one for each piece")
	})
}
