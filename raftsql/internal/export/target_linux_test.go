package export

import (
	"errors"
	"testing"

	"github.com/raft/raft/internal/testing/syncs"
)

func TestPowerFailureLeavesWholeExport(t *testing.T) {
	syncs.EachFailure(t, func(t *testing.T, d *syncs.Disk) {
		d.Write("copy.db", "content", func(path string) error {
			file := &target{path: path}
			defer file.cleanUp()
			if err := file.create(t.Context()); err != nil {
				return err
			}
			_, err := file.out.WriteString("content")
			return errors.Join(err, file.publish())
		})
	})
}
