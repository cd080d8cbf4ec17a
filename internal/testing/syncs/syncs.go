// Package syncs tests that an operation makes its files durable, and reports each sync that fails.
// Check is for code that takes a raftlog.FS. On Linux, Disk is for code that calls the operating system.
package syncs

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog/memfs"
)

// Case is an operation, and the steps on which its safety rests.
type Case struct {
	// Prepare fills an empty disk, and returns the operation.
	Prepare func(t *testing.T, files *memfs.FS) func() error
	// Steps lists all its writes, syncs, renames and removals in order, as in "write a, sync a, rename a, sync directory .".
	// Successive writes of a file are one step. A * stands for a long number or a random text in a name.
	// A ? follows a sync whose error the operation may ignore.
	Steps string
}

// Check runs each case once without a fault, and once more for each sync, which then fails.
// The operation must return that error, and rename nothing after it.
func Check(t *testing.T, cases map[string]Case) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			const none = -1
			steps, err := c.run(t, none)
			require.NoError(t, err)
			require.Equal(t, strings.ReplaceAll(c.Steps, "?", ""), strings.Join(steps, ", "))
			for i, step := range strings.Split(c.Steps, ", ") {
				if !strings.HasPrefix(step, "sync") || strings.HasSuffix(step, "?") {
					continue
				}
				steps, err := c.run(t, i)
				require.ErrorIs(t, err, syscall.EIO, "step %d: %s", i, step)
				require.NotContains(t, strings.Join(steps[i:], ", "), "rename", "step %d", i)
			}
		})
	}
}

var variable = regexp.MustCompile(`\b([A-Z2-7]{26}|[0-9a-f][0-9a-f-]{7,})\b`)

func (c Case) run(t *testing.T, failing int) (steps []string, _ error) {
	files := memfs.New()
	operation := c.Prepare(t, files)
	files.Fault = func(op memfs.Op) error {
		step := fmt.Sprint(op.Kind, " ", variable.ReplaceAllString(filepath.ToSlash(op.Name), "*"))
		continues := op.Kind == memfs.Write && len(steps) > 0 && steps[len(steps)-1] == step
		if op.Kind == memfs.Create || continues {
			return nil
		}
		steps = append(steps, step)
		if len(steps)-1 == failing {
			return syscall.EIO
		}
		return nil
	}
	err := operation()
	files.Fault = nil
	return steps, err
}
