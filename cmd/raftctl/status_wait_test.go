package main

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/replica/admin"
)

func TestStatusSaysOnATerminalWhatItWaitsFor(t *testing.T) {
	down := statusOf("leader silent up", func(st *admin.Status) { st.Level, st.Summary = admin.Warning, "h2 is down" })
	for _, isTerminal := range []bool{true, false} {
		var said strings.Builder
		s := &session{Console: cli.Console{Out: io.Discard, Err: &said, Env: func(string) string { return "" }}}
		want := ""
		if isTerminal {
			s.Err, want = terminal{Writer: &said}, "Waiting: warning: h2 is down\nWaiting: "+stillJoining+"\n"
		}
		url := serveStatuses(t, down, down, statusOf("leader joining up"), statusOf("leader up up"))
		require.Zero(t, s.run(t.Context(), strings.Fields("status --wait 50s --url "+url)))
		require.Equal(t, want, said.String())
	}
}
