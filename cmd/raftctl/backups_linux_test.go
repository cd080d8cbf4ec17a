package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// backupSite is an operator's directory with the real raftctl, for members in this process.
func backupSite(t *testing.T) *site {
	tier.Slow(t)
	s := newSite(t)
	t.Chdir(s.dir)
	save(t, "token", token)
	return s
}

func TestBackupThatFailsMidwayKeepsTheLastOne(t *testing.T) {
	n, u := startCluster(t, 1)
	n[1].add(t, 7)
	whole := u.expect(0, "backup -")
	require.NoError(t, os.Mkdir("backups", 0o700))
	save(t, "backups/last", whole)
	for name, answer := range map[string]func(http.ResponseWriter){
		"refusal": func(w http.ResponseWriter) { w.WriteHeader(http.StatusServiceUnavailable) },
		"nothing": func(http.ResponseWriter) {},
		"a page":  func(w http.ResponseWriter) { fmt.Fprint(w, "<html>Please log in</html>") },
		"all but the last byte": func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", fmt.Sprint(len(whole)))
			fmt.Fprint(w, whole[:len(whole)-1])
		},
	} {
		url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "status") {
				fmt.Fprint(w, `{"level": "ok"}`)
			} else {
				answer(w)
			}
		}))
		u.expect(cli.ExitFailed, "backup --force backups/last --url "+url)
		require.Equal(t, whole, string(must(os.ReadFile("backups/last"))), name)
		require.Len(t, must(filepath.Glob("backups/*")), 1, name)

		save(t, "streamed", u.expect(cli.ExitFailed, "backup - --url "+url))
		u.expect(cli.ExitFailed, "backup --check streamed")
	}
}

// biased is a sum whose Apply has a bug: it adds something that differs between members.
type biased struct {
	sum
	bias int
}

func (b *biased) Apply(n int) int { return b.sum.Apply(n + b.bias) }

func (b *biased) Digest() (func(replica.DigestWriter) error, error) {
	write, err := b.Snapshot()
	return func(w replica.DigestWriter) error { return write(w) }, err
}

// The members have snapshots at different indexes, so replaying their logs with the fix would give three states.
func TestRepairOfDivergedMemberSurvivesTheFix(t *testing.T) {
	t.Run("one differs", func(t *testing.T) { repairDivergence(t, []int{1, 2, 1}, 0) })
	t.Run("all refuse", func(t *testing.T) { repairDivergence(t, []int{1, 2, 3}, cli.ExitWarning) })
}

// checked is the exit status of a check of the correct member's backup.
func repairDivergence(t *testing.T, biases []int, checked int) {
	s := backupSite(t)
	all := configs(3)
	members := make([]*replica.Member[*biased, int, int], len(all))
	urls := make([]string, len(all))
	start := func(i, bias int) {
		m := must(replica.Open(t.Context(), all[i], &biased{bias: bias}))
		t.Cleanup(func() { _ = m.Close() })
		restore := func(ctx context.Context, _ uint64, r io.Reader) error { return m.Restore(ctx, r, &biased{}) }
		members[i] = m
		urls[i] = serve(t, admin.Handler(m, admin.Options{Token: token, Restore: restore, Logger: quiet}))
	}
	for i := range all { // the members restart, so their ports must stay reserved
		require.NoError(t, all[i].Listener.Close())
		all[i].Listener = nil
		all[i].Members[all[i].ID] = ports.Reserve(t)
	}
	for i, bias := range biases {
		start(i, bias)
	}
	u := operator(t, urls)
	for i, m := range members {
		must(m.Do(t.Context(), 10))
		u.expect(0, "snapshot --url "+urls[i])
	}
	u.expect(cli.ExitCritical, "verify")
	u.expect(cli.ExitCritical, "status") // the upgrade loop would stop here
	marked, correct := filepath.Join(t.TempDir(), "marked"), filepath.Join(t.TempDir(), "correct")
	u.expect(0, "backup --url "+urls[0]+" "+correct)
	u.expect(checked, "backup --check "+correct)
	u.expect(0, "backup --url "+urls[1]+" "+marked, "from a diverged member")
	u.expect(cli.ExitFailed, "restore --yes "+marked, "--diverged")

	block := strings.NewReplacer("10.0.0.1", urls[0], "10.0.0.2", urls[1]).Replace(guideBlock(t, "correct="))
	s.run("urls() { echo $1; }; export RAFTCTL_TOKEN_FILE=token RAFTCTL_URL=" + strings.Join(urls, ",") + "\n" + pasted(block))
	for i := range members {
		u.expect(0, "ok-to-stop --wait 50s --url "+urls[i])
		require.NoError(t, members[i].Close())
		start(i, 0)
		u.expect(0, "status --wait 50s --url "+urls[i])
	}
	for _, m := range members {
		require.Equal(t, 33, must(m.Do(t.Context(), 0)))
	}
}
