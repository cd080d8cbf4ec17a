package main

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/mutants"
	"github.com/raft/raft/internal/testing/tier"
)

// In this source tree, a mutant changes only a comment. The simulator and the named test fail without it, too.
func TestMutantsAreNotKilledByFaultsOfTheLibrary(t *testing.T) {
	tier.Long(t)
	for name, number := range map[string]string{"crash": "210a", "failing test": "411"} {
		t.Run(name, func(t *testing.T) {
			m, _ := mutants.ByName(number)
			files := fstest.MapFS{
				"go.mod":              {Data: []byte("module " + modulePath + "\ngo 1.27\n")},
				"cmd/raftsim/main.go": {Data: []byte(`package main; func main() { panic("always") }`)},
			}
			if m.Test != "" {
				files["protocoltests/a_test.go"] = &fstest.MapFile{Data: []byte(`package protocoltests; import "testing"; func ` + m.Test + `(t *testing.T) { t.Fail() }`)}
			}
			for _, r := range m.Replacements() {
				if files[r.File] == nil {
					files[r.File] = &fstest.MapFile{Data: []byte("package raft\n")}
				}
				files[r.File].Data = append(files[r.File].Data, "/* "+r.Old+" */\n"...)
			}
			root := t.TempDir()
			require.NoError(t, os.CopyFS(root, files))
			status, _, stderr := program(t, "mutants", "-root", root, "-only", number, "-seeds", "3000", "-control", "0")
			assert.NotEqual(t, exitPass, status, stderr)
		})
	}
}
