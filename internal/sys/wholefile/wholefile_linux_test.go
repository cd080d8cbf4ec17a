package wholefile

import (
	"io"
	"testing"

	"github.com/raft/raft/internal/testing/syncs"
)

func TestPowerFailureLeavesWholeFile(t *testing.T) {
	syncs.EachFailure(t, func(_ *testing.T, d *syncs.Disk) {
		d.Write("file", "content", func(path string) error {
			return Write(path, 0o600, func(w io.Writer) error {
				_, err := io.WriteString(w, "content")
				return err
			})
		})
	})
}
