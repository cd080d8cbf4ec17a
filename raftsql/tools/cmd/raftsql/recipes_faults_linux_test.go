package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
)

// failing makes the commands fail that begin with a shell pattern.
func failing(pattern string) string {
	script := `fault() { case "$*" in ` + pattern + `*) echo planted failure >&2; return 1;; esac; command "$@"; }` + "\n"
	for _, program := range []string{"mktemp", "sqlite3", "raftctl", "raftsql"} {
		script += fmt.Sprintf(`%s() { fault %[1]s "$@"; }`+"\n", program)
	}
	return script
}

// requireHarmless pastes all steps once for each failing command. No attempt may change the state.
func requireHarmless(t *testing.T, state func() string, steps []string, faults ...string) {
	before := state()
	for _, fault := range faults {
		var outputs string
		var err error
		for _, step := range steps {
			var output string
			output, err = tryPaste(t, failing(fault)+step)
			outputs += output
		}
		require.Contains(t, outputs, "planted failure", fault)
		require.Error(t, err, fault)
		require.Equal(t, before, state(), fault)
	}
}

func pasteAll(t *testing.T, steps ...string) {
	for _, step := range steps {
		paste(t, step)
	}
}

func requireSQLite(t *testing.T) {
	if _, err := exec.LookPath("sqlite3"); err != nil {
		ci.Missing(t, "sqlite3 is not installed")
	}
}

// awaitArchived waits until the newest state in the archive gives this result.
func awaitArchived(t *testing.T, query, want string) {
	awaitOutput(t, `rm -f probe.db; raftsql archive extract "$STORE" probe.db >/dev/null 2>&1 && sqlite3 probe.db "`+query+`"`, "^"+want+"\n$")
}

const allMails = "SELECT ifnull(group_concat(body), '') FROM mails"

// Each procedure runs for two incidents, so the second finds the files and variables of the first. Then a server is dead.
func TestRecipesUndoSurvivesFailures(t *testing.T) {
	tier.Long(t)
	requireSQLite(t)
	undo, keep := recipe(t, archivePage, "Undo a wrong DELETE", 3), recipe(t, archivePage, "Keep the later writes", 2)
	install(t, "")
	for _, tt := range []struct {
		name, last string
		faults     []string
		later      string // is left of a write after the mistake
	}{
		{"all writes", undo[2], nil, ""},
		{"by a restore", keep[0], []string{"mktemp*merge", "raftctl*backup", "sqlite3"}, ",later"},
		{"by the shell", keep[1], []string{"sqlite3"}, ",later"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			store := t.TempDir()
			t.Setenv("STORE", store)
			query, _, servers := startProcesses(t, "RAFTCTL_URL", store)
			paste(t, "raftctl status --wait 1m")
			awaitOutput(t, undo[0], "span")
			steps := []string{undo[1], tt.last}
			for _, body := range []string{"first", "second"} {
				query("DELETE FROM mails; INSERT INTO mails (id, owner, body) VALUES (1, 'ann', '" + body + "') RETURNING 1")
				t.Setenv("BEFORE", time.Now().Format(time.RFC3339Nano))
				query("DELETE FROM mails; INSERT INTO mails (id, owner, body) VALUES (2, 'bob', 'later') RETURNING 1")
				awaitArchived(t, allMails, "later")
				if body == "second" {
					requireHarmless(t, func() string { return query(allMails) }, steps, append(tt.faults, "mktemp", "raftsql*extract")...)
					require.NoError(t, servers[0].Kill())
				}
				pasteAll(t, steps...)
				require.Equal(t, body+tt.later, query(allMails))
				awaitArchived(t, allMails, body+tt.later)
			}
			_, _ = tryPaste(t, tt.last) // a second run may be refused
			require.Equal(t, "second"+tt.later, query(allMails))
			saved := paste(t, `find . -name 'before-restore-*' -exec sqlite3 {} "`+allMails+`" \;`)
			require.Equal(t, strings.Contains(tt.last, "raftctl restore"), slices.Contains(strings.Fields(saved), "later"), "the state before the restore is kept")
		})
	}
}

func TestRecipesRebuildSurvivesFailures(t *testing.T) {
	tier.Long(t)
	requireSQLite(t)
	rebuild, rehearse := recipe(t, archivePage, "Rebuild a lost cluster", 2), recipe(t, archivePage, "Rehearse a rebuild", 1)
	store := t.TempDir()
	install(t, store)
	query, stop, _ := startProcesses(t, "RAFTCTL_URL", store)
	trial, _, trialServers := startProcesses(t, "TRIAL", t.TempDir())
	paste(t, `raftctl status --wait 1m && raftctl --url "$TRIAL" status --wait 1m`)
	for _, want := range []string{"mail", "mail,mail"} {
		query("INSERT INTO mails (body) VALUES ('mail') RETURNING 1")
		awaitArchived(t, allMails, want)
		requireHarmless(t, func() string { return trial(allMails) }, rehearse, "mktemp", "raftsql*extract", "raftctl*status")
		paste(t, rehearse[0])
		require.Equal(t, want, trial(allMails))

		stop(os.Kill)
		paste(t, rebuild[0])
		query, stop, _ = startProcesses(t, "RAFTCTL_URL", store)
		paste(t, "raftctl status --wait 1m")
		requireHarmless(t, func() string { return query(allMails) }, rebuild[1:], "raftctl*status")
		paste(t, rebuild[1])
		require.Equal(t, want, query(allMails))
	}

	query("UPDATE mails SET body = 'newer' RETURNING 1")
	requireHarmless(t, func() string { return query(allMails) }, rebuild, "mktemp", "raftsql*extract")

	// With a dead server, the steps give up before they change anything.
	awaitArchived(t, allMails, "newer,newer")
	paste(t, rebuild[0])
	require.NoError(t, trialServers[0].Kill())
	awaitOutput(t, `raftctl --url "$TRIAL" status >/dev/null || echo noticed`, "noticed")
	t.Setenv("RAFTCTL_URL", os.Getenv("TRIAL"))
	for _, step := range []string{rehearse[0], rebuild[1]} {
		_, err := tryPaste(t, strings.ReplaceAll(step, "--wait 1m", "--wait 1s"))
		require.Error(t, err)
		require.Equal(t, "mail,mail", trial(allMails))
	}
}

// The old program writes more after a rehearsal of the import, and leaves that in its write-ahead log.
func TestRecipesImportSurvivesFailures(t *testing.T) {
	tier.Long(t)
	requireSQLite(t)
	steps := recipe(t, "../program/sql.md", "Backups and existing databases", 2)
	store := t.TempDir()
	install(t, store)
	query, _, servers := startProcesses(t, "RAFTCTL_URL", store)
	paste(t, `raftctl status --wait 1m && raftctl backup old.db &&
		sqlite3 old.db "DROP TABLE raftsql_migrations; INSERT INTO mails (body) VALUES ('old'); PRAGMA journal_mode = WAL"`)
	paste(t, steps[0])
	require.Equal(t, "old", query(allMails))

	paste(t, `sqlite3 old.db ".dbconfig no_ckpt_on_close on" "INSERT INTO mails (body) VALUES ('late')" && test -s old.db-wal`)
	query("UPDATE mails SET body = 'trial' RETURNING 1")
	requireHarmless(t, func() string { return query(allMails) }, steps[:1], "mktemp", "sqlite3")
	require.NoError(t, servers[0].Kill())
	paste(t, steps[0])
	require.Equal(t, "old,late", query(allMails))
}

func TestRecipesImportRefusesAndConverts(t *testing.T) {
	tier.Long(t)
	requireSQLite(t)
	steps := recipe(t, "../program/sql.md", "Backups and existing databases", 2)
	store := t.TempDir()
	install(t, store)
	query, _, _ := startProcesses(t, "RAFTCTL_URL", store)
	paste(t, `raftctl status --wait 1m && sqlite3 old.db "PRAGMA journal_mode = WAL; CREATE TABLE sessions (expires DATETIME);
		INSERT INTO sessions VALUES ('2027-01-05 12:00:00-08:00'), ('2027-01-05T20:00:10.25Z'), ('never'), (0)"`)
	for script, why := range map[string]string{
		"raftctl restore old.db":                                        "WAL mode",
		"cat old.db | raftctl restore --yes -":                          "WAL mode",
		`sqlite3 old.db ".backup other.db" && raftctl restore other.db`: "WAL mode",
		steps[0]: "raftsql.TimeMattn",
	} {
		output, err := tryPaste(t, script)
		require.Error(t, err)
		require.Contains(t, output, why)
	}
	paste(t, steps[1]+`raftctl restore "$IMPORT/copy.db"`)
	require.Equal(t, "2027-01-05 20:00:00,2027-01-05 20:00:10.25,never,0", query("SELECT group_concat(expires) FROM sessions"))
}

func TestRecipesShellAndExport(t *testing.T) {
	tier.Long(t)
	requireSQLite(t)
	shell := recipe(t, "sql-shell.md", "A shell for SQLite", 1)[0]
	exports := recipe(t, "sql-disks.md", "Get the data out of a directory", 2)
	pragma := regexp.MustCompile("written for `sqlite3` with `(.*?)`").FindStringSubmatch(manual(t, "sql-shell.md"))[1]
	store := t.TempDir()
	install(t, store)
	query, stop, servers := startProcesses(t, "RAFTCTL_URL", store)
	paste(t, "raftctl status --wait 1m")
	query("INSERT INTO jobs VALUES (1, 'job'); INSERT INTO steps VALUES (1), (1) RETURNING 1")
	for i, name := range []string{"data", "data2", "data3"} {
		require.NoError(t, os.Symlink(servers[2-i].dir, name))
	}
	for _, step := range exports {
		_, err := tryPaste(t, step)
		require.Error(t, err, "the members run")
		require.NoFileExists(t, "jobs.db")
	}

	require.NoError(t, servers[0].Kill())
	_, err := tryPaste(t, shell)
	require.Error(t, err, "the script is missing")
	require.NoError(t, os.WriteFile("repair.sql", []byte(pragma+`BEGIN; CREATE TABLE next (id INTEGER PRIMARY KEY, body NOT NULL);
		INSERT INTO next SELECT id, upper(body) FROM jobs; DROP TABLE jobs; ALTER TABLE next RENAME TO jobs; COMMIT;`), 0o600))
	const joined = "SELECT group_concat(body) FROM jobs, steps"
	for range 2 {
		paste(t, shell)
		require.Equal(t, "JOB,JOB", query(joined))
	}

	stop(os.Interrupt)
	for i, step := range exports {
		require.Contains(t, paste(t, step), "last transaction is from")
		require.Equal(t, "JOB,JOB\n", paste(t, `sqlite3 jobs.db "`+joined+`"`))
		paste(t, `sqlite3 jobs.db "UPDATE jobs SET body = 'edited'"`)
		_, err := tryPaste(t, step)
		require.Error(t, err, "a second run")
		require.Equal(t, "edited,edited\n", paste(t, `sqlite3 jobs.db "`+joined+`"`))
		require.NoError(t, os.Rename("jobs.db", fmt.Sprint(i, ".db")))
	}
}
