package main

import (
	"crypto/tls"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/certs"
)

// A download that has failed leaves an error in JSON, which many machines would read as an empty state.
func TestRestoreFromPipeNeedsBackupOrBare(t *testing.T) {
	n, u := startCluster(t, 1)
	n[1].add(t, 7)
	u.in = strings.NewReader(`{"error": "this needs the token", "code": "token"}`)
	u.expect(cli.ExitFailed, "restore - --yes", "not a backup", "--bare")
	require.Equal(t, 7, n[1].add(t, 0))
	u.in = strings.NewReader(`{"N":3}`)
	u.expect(0, "restore - --yes --bare")
	require.Equal(t, 3, n[1].add(t, 0))
}

func TestBackupAvoidsDivergedMember(t *testing.T) {
	n, u := startCluster(t, 3)
	n[1].add(t, 7)
	require.NoError(t, n[1].Read(t.Context(), func(s *sum) { s.N++ })) // a program's mistake
	u.expect(cli.ExitCritical, "verify")
	require.Contains(t, u.expect(0, "backup -"), `"N":7`)
	require.Contains(t, u.expect(0, "backup - --url "+n[1].url, "may not match their state"), `"N":8`)
}

func TestAnswersCannotForgeRowsOrControlTheTerminalInJSON(t *testing.T) {
	const address = "a\nb\t\u009b2J\x7f"
	url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.OK, Members: []admin.Member{{Address: address}}})
	}))
	require.Equal(t, 2, strings.Count(user{t: t}.expect(0, "members --url "+url), "\n"))
	text := user{t: t}.expect(0, "members --json --url "+url)
	require.False(t, strings.ContainsAny(text, "\u009b\x7f"), "%q", text)
	var members []admin.Member
	require.NoError(t, json.Unmarshal([]byte(text), &members))
	require.Equal(t, address, members[0].Address)
}

func TestNewNameMakesNoSecondAuthority(t *testing.T) {
	t.Chdir(t.TempDir())
	user{t: t}.expect(0, "certs issue a.example")
	require.NoError(t, os.Remove("certs/ca.key"))
	require.NoError(t, os.Remove("certs/ca.crt"))
	user{t: t}.expect(cli.ExitFailed, "certs issue b.example --name b", "ca.key")
	require.NoFileExists(t, "certs/ca.crt")
}

func TestExpiredAuthorityRenewsNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) {
		u := user{t: t}
		u.expect(0, "certs issue a.example")
		time.Sleep(11 * 365 * 24 * time.Hour)
		u.expect(cli.ExitFailed, "certs renew", "authority has expired", "rotate")
		u.expect(0, "certs rotate")
		u.expect(0, "certs renew")
		u.expect(0, "certs")
	})
}

func TestRecoverCountsAnOlderCopyAsMissing(t *testing.T) {
	members := []storedMember{{1, "a", true}, {2, "b", true}, {3, "c", true}}
	logs := rivals{{ID: 1, Members: members}, {ID: 2, Members: members}}
	require.Contains(t, logs.risks()[0], "No acknowledged command is lost")
	logs[1].Incomplete = true
	require.Contains(t, logs.risks()[0], "are lost, even if they were acknowledged")
	require.NotContains(t, strings.Join(logs.risks(), " "), "need no recovery")
}

func TestRecoverNamesOnlyAbsentMembersAsMissing(t *testing.T) {
	members := []storedMember{{1, "a", true}, {2, "b", true}, {3, "c", true}}
	older := func(id admin.ID, dir string) *stored {
		return &stored{ID: id, Dir: dir, Incomplete: true, Members: members}
	}
	for says, logs := range map[string]rivals{
		"A backup or the missing members may have the lost commands: b (id 2), c (id 3).":                 {{ID: 1, Members: members}},
		"may have the lost commands: b (id 2), c (id 3). The commands may also be in a newer copy of d1,": {older(1, "d1")},
		"may have the lost commands: c (id 3). The commands may also be in a newer copy of d1 or d2,":     {older(1, "d1"), older(2, "d2")},
		"The lost commands may be in a backup, or in a newer copy of d2 or d3,":                           {{ID: 1, Members: members}, older(2, "d2"), older(3, "d3")},
	} {
		require.Contains(t, logs.risks()[0], says)
	}
}

func TestRemoveAsksOnlyOnATerminal(t *testing.T) {
	null := must(os.Open(os.DevNull))
	defer null.Close()
	for _, tt := range []struct {
		in            io.Reader
		flag          string
		asks, removes bool
	}{
		{terminal{Reader: strings.NewReader("no\n")}, "", true, false},
		{terminal{Reader: strings.NewReader("yes\n")}, "", true, true},
		{terminal{}, "--yes", false, true},
		{strings.NewReader(""), "", false, true},
		{null, "", runtime.GOOS == "windows", runtime.GOOS != "windows"},
	} {
		var removed atomic.Bool
		url := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			removed.Store(r.Method == http.MethodPost)
			_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.OK, Members: []admin.Member{{ID: 3, Address: "c:7000"}}})
		}))
		var screen strings.Builder
		s := &session{Console: cli.Console{In: tt.in, Out: io.Discard, Err: terminal{Writer: &screen}, Env: func(string) string { return "" }}}
		status := s.run(t.Context(), strings.Fields("members remove 3 --url "+url+" "+tt.flag))
		require.Equal(t, tt.asks, strings.Contains(screen.String(), "c:7000 (id 3) will be removed"), screen.String())
		require.Equal(t, tt.removes, removed.Load())
		require.Equal(t, tt.removes, status == 0)
	}
}

// The other servers make the same requests fail in the same ways.
func TestOnlyARaftPortIsNamedAsOne(t *testing.T) {
	t.Chdir(t.TempDir())
	u := user{t: t}
	u.expect(0, "certs issue 127.0.0.1")
	mutual := must(certs.Load("certs/members"))

	l := listen()
	cfg := config(2, l, map[uint64]string{2: l.Addr().String()})
	cfg.Plaintext, cfg.TLS = false, mutual
	plain, secured := startAlone(t, 1, false), startNode(t, cfg)

	hangUp := http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	other := httptest.NewServer(hangUp)
	defer other.Close()
	otherSecured := httptest.NewUnstartedServer(hangUp)
	otherSecured.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	otherSecured.Listener = tls.NewListener(otherSecured.Listener, mutual)
	otherSecured.Start()
	defer otherSecured.Close()

	for address, isRaftPort := range map[string]bool{
		plain.address: true, secured.address: true,
		other.Listener.Addr().String(): false, otherSecured.Listener.Addr().String(): false,
	} {
		for _, line := range []string{
			"status --url ",
			"backup file --url ",
			"status --url https://",
			"status --ca certs/ca.crt --url ",
			"status --ca certs/ca.crt --cert certs/members/tls.crt --key certs/members/tls.key --url ",
		} {
			status, _, said := u.run(line + address)
			require.Equal(t, cli.ExitFailed, status, said)
			require.Equal(t, isRaftPort, strings.Contains(said, "Raft port"), "%s%s: %s", line, address, said)
		}
	}
	require.Equal(t, 1, plain.add(t, 1))
	require.Equal(t, 1, secured.add(t, 1))
}
