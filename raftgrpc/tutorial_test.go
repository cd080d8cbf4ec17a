package raftgrpc_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
)

// TestTutorial runs tests of examples/tutorial with its transport replaced. TestProgram obeys $RAFTTEST_SEEDS and
// $FIRST_SEED. The others run real processes, with kills and a membership change.
func TestTutorial(t *testing.T) {
	race.Skip(t) // the tests run in another binary
	ci.NeedGo(t)
	tutorial, err := filepath.Abs("../examples/tutorial")
	require.NoError(t, err)
	if _, err := os.Stat(tutorial); err != nil || os.Getenv("GOWORK") == "off" {
		t.Skip("the tutorial is in another module, so this test needs the repository's workspace")
	}
	source, err := os.ReadFile("testdata/tutorial/transport.go")
	require.NoError(t, err)
	seeds := tier.Seeds(tier.Sizes(2, 8, 250))
	t.Setenv("FIRST_SEED", fmt.Sprint(seeds[0]))
	t.Setenv("RAFTTEST_SEEDS", fmt.Sprint(len(seeds)))

	t.Run("beside HTTP", func(t *testing.T) {
		testWith(t, tutorial, string(source), "TestProgram", "TestDemo", "TestKillLosesNoAcknowledgedWrite")
	})
	t.Run("only gRPC", func(t *testing.T) { // as the file's comments say
		tier.Long(t)
		edited := string(source)
		for from, to := range map[string]string{"m.transport.server.Serve(": "m.transport.grpc.Serve(", "_ = m.transport.server.Close()": "m.transport.grpc.Stop()"} {
			require.Contains(t, edited, from)
			edited = strings.Replace(edited, from, to, 1)
		}
		testWith(t, tutorial, edited, "TestProgram")
	})
}

func testWith(t *testing.T, tutorial, transport string, tests ...string) {
	replacement, overlay := filepath.Join(t.TempDir(), "transport.go"), filepath.Join(t.TempDir(), "overlay.json")
	require.NoError(t, os.WriteFile(replacement, []byte(transport), 0o600))
	text, err := json.Marshal(map[string]map[string]string{"Replace": {filepath.Join(tutorial, "transport.go"): replacement}})
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(overlay, text, 0o600))

	pattern := "^(" + strings.Join(tests, "|") + ")$"
	output, err := exec.CommandContext(t.Context(), "go", "test", "-overlay", overlay, "-count=1", "-v", "-timeout=2h", "-run", pattern, tutorial).CombinedOutput()
	require.NoError(t, err, "%s", output)
	for _, name := range tests {
		require.Contains(t, string(output), "--- PASS: "+name+" ")
	}
}
