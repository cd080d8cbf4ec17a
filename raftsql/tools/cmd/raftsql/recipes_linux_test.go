package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/internal/testing/tty"
	"github.com/raft/raft/raftsql/tools/internal/s3test"
)

func TestRecipes(t *testing.T) { followRecipes(t, filepath.Join(t.TempDir(), "the archive")) }

func TestRealS3Recipes(t *testing.T) {
	s3test.Start(t)
	followRecipes(t, "s3://bucket/prefix")
}

// install builds the programs, and moves to an empty directory.
func install(t *testing.T, store string) {
	bin := t.TempDir()
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	paste(t, "go build -o "+bin+" . ./testdata/member github.com/raft/raft/cmd/raftctl")
	t.Chdir(t.TempDir())
	t.Setenv("STORE", store)
	t.Setenv("TZ", "Asia/Kolkata")
	t.Setenv("RAFTCTL_TOKEN", "only-for-this-test-0123456789")
}

func followRecipes(t *testing.T, store string) {
	undo, rebuild := recipe(t, archivePage, "Undo a wrong DELETE", 3), recipe(t, archivePage, "Rebuild a lost cluster", 2)
	rehearse := recipe(t, archivePage, "Rehearse a rebuild", 1)
	install(t, store)
	const all = "SELECT group_concat(body, '') FROM notes"

	query, stop, _ := startProcesses(t, "RAFTCTL_URL", store)
	paste(t, "raftctl status --wait 1m")
	awaitOutput(t, undo[0], "span")
	query("INSERT INTO notes VALUES ('a'), ('b') RETURNING 1")
	query("INSERT INTO notes VALUES ('c') RETURNING 1")
	query("DELETE FROM notes RETURNING 1")
	query("INSERT INTO notes VALUES ('later') RETURNING 1")
	t.Setenv("BEFORE", awaitOutput(t, undo[0], `(\S+) +notes: many`)[1])
	paste(t, undo[1])
	paste(t, undo[2])
	require.Equal(t, "abc", query(all))

	query("INSERT INTO notes VALUES (1), (2), (3), (4) RETURNING 1")
	awaitOutput(t, undo[0], "notes: 4")
	trial, stopTrial, _ := startProcesses(t, "TRIAL", store+"-trial")
	paste(t, rehearse[0])
	require.Equal(t, "abc1234", trial(all))
	trial("INSERT INTO notes VALUES ('trial') RETURNING 1")
	awaitOutput(t, `raftsql archive list "$STORE-trial"`, "span")
	stopTrial(os.Interrupt)

	query("INSERT INTO notes VALUES (5), (6), (7), (8), (9) RETURNING 1")
	awaitOutput(t, undo[0], "notes: 5")
	stop(os.Kill)
	paste(t, rebuild[0])
	query, stop, _ = startProcesses(t, "RAFTCTL_URL", store)
	paste(t, rebuild[1])
	require.Equal(t, "abc123456789", query(all))
	awaitOutput(t, `raftsql archive check "$STORE"`, `(?s)000001-.*000002-.*intact`)

	query("INSERT INTO notes VALUES ('just before the shutdown') RETURNING 1")
	stop(os.Interrupt)
	paste(t, `raftsql archive extract "$STORE" last.db && grep -q 'just before the shutdown' last.db`)
}

func TestRecipesKeepLaterWrites(t *testing.T) {
	tier.Long(t)
	requireSQLite(t)
	undo, keep := recipe(t, archivePage, "Undo a wrong DELETE", 3), recipe(t, archivePage, "Keep the later writes", 2)
	for _, tt := range []struct {
		name, script string
		bytesInRow   int
	}{
		{"by a restore", keep[0], tier.Size(1000, 50_000)},
		{"by the shell", keep[1], 1000},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := t.TempDir()
			install(t, store)
			query, _, _ := startProcesses(t, "RAFTCTL_URL", store)
			paste(t, "raftctl status --wait 1m")
			awaitOutput(t, undo[0], "span")
			for range 30 {
				query(fmt.Sprintf(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n LIMIT 100)
					INSERT INTO mails (owner, body) SELECT 'ann', hex(randomblob(%d)) || char(13, 10) FROM n RETURNING 1`, tt.bytesInRow/2))
			}
			query("INSERT INTO mails (owner, body) VALUES ('bob', 'a'), ('bob', 'b') RETURNING 1")
			const ofAnn = "SELECT group_concat(id || initial || size || substr(body, -9)) FROM mails WHERE owner = 'ann'"
			lost := query(ofAnn)
			awaitOutput(t, `raftsql archive list "$STORE" --at now`, `mails: 2\b`)
			query("DELETE FROM mails WHERE owner = 'ann' RETURNING 1")
			query("DELETE FROM mails WHERE id = 3001 RETURNING 1")
			query("UPDATE mails SET body = 'changed' RETURNING 1")
			query("INSERT INTO mails (id, owner, body) VALUES (2000, 'bob', 'new') RETURNING 1")
			t.Setenv("BEFORE", awaitOutput(t, undo[0], `(\S+) +mails: (many|3,?000)`)[1])
			paste(t, undo[1])

			output, err := tryPaste(t, tt.script)
			require.Error(t, err, "a later row has the key of a lost one")
			require.Contains(t, output, "UNIQUE")
			require.Equal(t, "2", query("SELECT count(*) FROM mails"))

			query("UPDATE mails SET id = 4000 WHERE id = 2000 RETURNING 1")
			paste(t, tt.script)
			require.Equal(t, lost, query(ofAnn))
			_, err = tryPaste(t, tt.script)
			require.Error(t, err, "a second run")
			require.Equal(t, lost, query(ofAnn))
			require.Equal(t, "changed,new", query("SELECT group_concat(body) FROM mails WHERE owner = 'bob'"))
		})
	}
}

func TestRecipesRunTheFirstExample(t *testing.T) {
	program, err := os.ReadFile("testdata/member/main.go")
	require.NoError(t, err)
	example := regexp.MustCompile("```go\nstore := .*\n([^`]+)").FindStringSubmatch(manual(t, archivePage))
	require.NotNil(t, example)
	require.Equal(t, []string{initStore + "\n"}, recipe(t, archivePage, "A directory", 1))
	require.Contains(t, strings.ReplaceAll(string(program), "\n\t", "\n"), example[1])
}

const archivePage, initStore = "sql-archive.md", `raftsql archive init "$STORE"`

func manual(t *testing.T, name string) string {
	page, err := os.ReadFile("../../../../docs/operate/" + name)
	require.NoError(t, err)
	return string(page)
}

// recipe returns the commands below a heading of the manual, by step.
func recipe(t *testing.T, page, heading string, count int) (steps []string) {
	_, section, _ := strings.Cut(manual(t, page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(section, -1) {
		steps = append(steps, m[1])
	}
	require.Len(t, steps, count)
	return steps
}

var assignment = regexp.MustCompile(`(?m)^ *([A-Z]+)=`)

// tryPaste runs a script as an operator's shell does: it goes on after an error, and keeps its variables.
func tryPaste(t *testing.T, script string) (string, error) {
	dir := t.TempDir()
	var names []string
	save := ":"
	for _, m := range assignment.FindAllStringSubmatch(script, -1) {
		names = append(names, m[1])
		save += fmt.Sprintf(`; printf %%s "$%s" >"$0/%[1]s"`, m[1])
	}
	shell := exec.CommandContext(t.Context(), "sh", "-c", "trap '"+save+"' EXIT\n"+script, dir)
	shell.Stdin = tty.Typing(t, "yes\nno\n") // confirms a restore, unless the present state cannot be saved
	output, err := shell.CombinedOutput()
	t.Logf("%s\n%s", script, output)
	for _, name := range names {
		value, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		t.Setenv(name, string(value))
	}
	return string(output), err
}

func paste(t *testing.T, script string) string {
	output, err := tryPaste(t, script)
	require.NoError(t, err)
	return output
}

func awaitOutput(t *testing.T, script, pattern string) []string {
	var output []byte
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		output, _ = exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput()
		assert.Regexp(c, pattern, string(output))
	}, time.Minute, 200*time.Millisecond)
	t.Logf("%s\n%s", script, output)
	return regexp.MustCompile(pattern).FindStringSubmatch(string(output))
}

// server is a member's process and data directory.
type server struct {
	*os.Process
	dir string
}

// startProcesses starts a new cluster, and puts its URLs into an environment variable. query asks the last member.
func startProcesses(t *testing.T, variable, store string) (query func(string) string, stop func(os.Signal), servers []server) {
	peers, clients, dir := ports.ReserveMany(t, 3), ports.ReserveMany(t, 3), t.TempDir()
	t.Setenv(variable, "http://"+strings.Join(clients, "/raft/,http://")+"/raft/")
	paste(t, fmt.Sprintf("(export STORE=%q; %s)", store, initStore))
	var running sync.WaitGroup
	stop = func(signal os.Signal) {
		for _, s := range servers {
			if err := s.Signal(signal); err != os.ErrProcessDone {
				require.NoError(t, err)
			}
		}
		running.Wait()
	}
	t.Cleanup(running.Wait)
	for i, address := range peers {
		member := exec.CommandContext(t.Context(), "member", append([]string{filepath.Join(dir, address), clients[i], address}, peers...)...)
		member.Env = append(os.Environ(), "STORE="+store)
		member.Stderr = t.Output()
		require.NoError(t, member.Start())
		servers = append(servers, server{member.Process, filepath.Join(dir, address)})
		running.Go(func() { _ = member.Wait() })
	}
	return func(statement string) string {
		answer, err := http.Post("http://"+clients[2]+"/sql", "text/plain", strings.NewReader(statement))
		require.NoError(t, err)
		defer answer.Body.Close()
		value, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		return string(value)
	}, stop, servers
}
