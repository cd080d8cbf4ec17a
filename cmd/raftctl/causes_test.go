package main

import (
	"encoding/json"
	"net/http"
	neturl "net/url"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/remote"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/replica/admin"
)

const laterCause = "of-a-later-release"

func TestOKToReplaceReadsCauses(t *testing.T) {
	for name, test := range map[string]struct {
		text    string
		cause   base.Cause
		refusal string
	}{
		"an unknown cause":        {"its disk hangs", laterCause, `the cause "of-a-later-release"`},
		"a harmless cause":        {"a part of its state is fine", base.CauseSlowDisk, ""},
		"a flaw in other words":   {"a block is bad", base.CauseFlawed, "has a corrupt state"},
		"a flaw of 0.14":          {"a part of its state is corrupt (a block is bad)", "", "has a corrupt state"},
		"a harmless text of 0.14": {"its certificate expires on 2030-01-01T00:00:00Z: renew it", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			st := statusOf("up leader up")
			st.Level, st.Spare = admin.Warning, 1
			for i := 1; i <= 2; i++ {
				st.Members[i].Warnings = []string{test.text}
				if test.cause != "" {
					st.Members[i].WarningCauses = []base.Cause{test.cause}
				}
			}
			url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(st) }))
			if u := (user{t: t, env: map[string]string{"RAFTCTL_URL": url}}); test.refusal == "" {
				u.expect(0, "ok-to-replace 1", "^ok")
			} else {
				u.expect(cli.ExitWarning, "ok-to-replace 1", test.refusal)
			}
		})
	}
}

func TestNoGuardReliesOnAnUnknownCause(t *testing.T) {
	isFirst := func(m admin.Member) bool { return m.ID == 1 }
	for cause, refuses := range map[base.Cause]bool{laterCause: true, base.CauseSlowLink: false} {
		st := statusOf("leader impaired impaired")
		st.Members[1].Cause, st.Members[2].Cause = cause, cause
		require.Equal(t, refuses, checkIntactOther(st, isFirst) != nil, cause)
		require.Equal(t, refuses, checkMajorityWithout(st, isFirst) != nil, cause)

		st.Members[1].State = admin.StateUnfit
		require.Equal(t, refuses, checkSpare(st, st.Members[1]) != nil, cause)
	}
}

func TestRecoverReadsTheCauseInAReport(t *testing.T) {
	for fields, refusal := range map[string]string{
		`"damage":"it is bad","damage_cause":"` + laterCause + `"`: "does not know",
		`"damage":"it is bad","damage_cause":"corrupt"`:            "its state is damaged",
		`"damage":"it is bad","damage_cause":"flawed"`:             "",
		`"damage":"its state is damaged (a block)"`:                "its state is damaged",
		`"damage":"a part of its state is damaged (a block)"`:      "",
		`"damage":"its state differed from that of other members"`: "",
	} {
		path := filepath.Join(t.TempDir(), "report.json")
		require.NoError(t, os.WriteFile(path, []byte(`[{"format":1,"id":"1",`+fields+`}]`), 0o600))
		if _, err := rivals(must(readReport(path))).best(); refusal == "" {
			require.NoError(t, err, fields)
		} else {
			require.ErrorContains(t, err, refusal, fields)
		}
	}
}

func TestProbeWithAnUnknownCausePermitsNothing(t *testing.T) {
	for cause, mayRun := range map[string]bool{laterCause: true, "failed": false, "": false} {
		url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/raft/status" {
				_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.Critical})
				return
			}
			w.Header().Set(access.CauseHeader, cause)
			http.Error(w, "a phrase", http.StatusServiceUnavailable)
		}))
		e := &remote.Endpoint{URL: must(neturl.Parse(url)), Client: http.DefaultClient}
		require.Equal(t, mayRun, tryContact(t.Context(), e).mayRun, cause)
		user{t: t}.expect(cli.ExitWarning, "ok-to-stop --url "+url, "do not stop it")
	}
}
