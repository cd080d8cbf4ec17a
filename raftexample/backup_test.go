package main

import (
	"archive/zip"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/kvstore"
)

// fill writes some keys through all members in turn, and returns the value of each key.
func (c *machines) fill() map[string]string {
	c.t.Helper()
	values := map[string]string{}
	for i := range 60 {
		key, value := fmt.Sprint("key", i%25), strconv.Itoa(i)
		c.eventually(204, 1+i%3, "PUT", "/kv/"+key, value)
		values[key] = value
	}
	return values
}

// requireAll checks that every member has these values.
func (c *machines) requireAll(values map[string]string) {
	c.t.Helper()
	for id := range c.running {
		for key, value := range values {
			require.Equal(c.t, value, c.eventually(200, id, "GET", "/kv/"+key, ""), "%s on %d", key, id)
		}
	}
}

// restore creates member 1 of a new cluster from a backup, starts it, and adds a second member.
func (c *machines) restore(file string) *machines {
	c.t.Helper()
	data := c.t.TempDir()
	addrs := ports.ReserveMany(c.t, 4)
	one, two := "http://"+addrs[0], "http://"+addrs[1]
	out := asked(c.t, "restore", file, "--data", data, "--cluster-name", "new", "--url", one)
	require.Contains(c.t, out, "raftexample --id 1 --cluster-name new --cluster 1="+one+" --data "+data)

	next := &machines{t: c.t, args: map[int][]string{}, clients: map[int]string{1: addrs[2], 2: addrs[3]}, running: map[int]*process{}}
	common := []string{"--cluster-name", "new", "--tick", "30ms", "--request-timeout", "2s"}
	next.args[1] = append([]string{"--id", "1", "--cluster", "1=" + one, "--data", data, "--listen-client", addrs[2]}, common...)
	next.args[2] = append([]string{"--id", "2", "--join", "--cluster", "1=" + one + ",2=" + two, "--data", c.t.TempDir(),
		"--listen-client", addrs[3]}, common...)
	next.start(1)
	next.leader()
	next.eventually(204, 1, "POST", "/members/2?learner=true", two)
	next.start(2)
	next.eventually(200, 2, "GET", "/healthz", "")
	_, table, _ := ran(c.t, "status", "--endpoints", addrs[3])
	require.Regexp(c.t, `(?m)^\S+ +2 +learner `, table)
	next.eventually(204, 1, "POST", "/members/2", "")
	next.eventually(200, 2, "GET", "/healthz", "")
	return next
}

// refusesTheOldName checks that the restored cluster cannot have the name of the original one.
func (c *machines) refusesTheOldName(file string) {
	c.t.Helper()
	data := filepath.Join(c.t.TempDir(), "data")
	requireFails(c.t, 2, "give the new one another name", "restore", file, "--data", data, "--cluster-name", "raftexample")
	require.NoDirExists(c.t, data)
}

func TestBackupRestoredIntoNewCluster(t *testing.T) {
	c := newMachines(t)
	values := c.fill()
	file := filepath.Join(t.TempDir(), "backup")
	require.Contains(t, c.says("backup", file), "records, as of index")
	whole := `is intact: \d+ records of cluster "raftexample", as of index \d+`
	require.Regexp(t, whole, asked(t, "backup", "--check", file))
	c.eventually(204, 1, "PUT", "/kv/later", "x")

	status, _, errs := c.say("backup", file)
	require.Equal(t, 2, status)
	require.Contains(t, errs, "already exists")
	require.Empty(t, must.Do(filepath.Glob(file+".*")))
	c.refusesTheOldName(file)

	next := c.restore(file)
	next.requireAll(values)
	next.eventually(404, 2, "GET", "/kv/later", "")

	data := must.Do(os.ReadFile(file))
	data[len(data)/2] ^= 1
	require.NoError(t, os.WriteFile(file, data, 0o600))
	requireFails(t, 1, file+": ", "backup", "--check", file)
}

// Two of three members are lost for good. A backup of the third one becomes a new cluster.
func TestBackupOfOneMemberReplacesLostMajority(t *testing.T) {
	c := newMachines(t)
	values := c.fill()
	c.requireAll(values) // after this, each member has applied all writes
	for _, p := range c.running {
		p.signal(t, syscall.SIGKILL)
	}
	for id, p := range c.running {
		p.wait(t)
		if id != 2 {
			require.NoError(t, os.RemoveAll(c.data(id)))
		}
	}
	file := filepath.Join(t.TempDir(), "backup")
	out := asked(t, "backup", "--data", filepath.Join(c.data(2), "2"), file)
	require.Contains(t, out, `of member 2 of cluster "raftexample", as of term `)
	c.refusesTheOldName(file)
	next := c.restore(file)
	next.requireAll(values)
	next.eventually(204, 2, "PUT", "/kv/a", "it goes on")
}

// data returns the value of --data for a member.
func (c *machines) data(id int) string {
	for i, arg := range c.args[id] {
		if arg == "--data" {
			return c.args[id][i+1]
		}
	}
	require.FailNow(c.t, "no --data")
	return ""
}

func TestBackupRestoreOverTLSNamesCertificates(t *testing.T) {
	file := filepath.Join("testdata", "format2", "backup")
	out := asked(t, "restore", file, "--data", t.TempDir(), "--cluster-name", "new", "--url", "https://127.0.0.1:1")
	lines := strings.Split(strings.ReplaceAll(out, "\\\n", " "), "\n  raftexample ")
	require.Len(t, lines, 3)
	start, _, _ := strings.Cut(lines[1], "\n")
	o := must.Do(parse(strings.Fields(start)))
	// Run only the second printed command. It must create the certificates that the first one needs.
	t.Chdir(t.TempDir())
	asked(t, strings.Fields(lines[2])...)
	must.Do(certs.OpenMember(o.member.TLS, o.member.ClusterName, o.member.ID, slog.New(slog.DiscardHandler)))
}

func TestBackupRestorePrintsShellCommand(t *testing.T) {
	var out strings.Builder
	data, cluster := "my data/it's $HOME", "the second *"
	printStart(api.Member{ID: 1, URL: "http://127.0.0.1:1"}, cluster, data, streams{out: &out})
	// Let a shell run the printed command, with a function that prints its arguments, one per line.
	words := must.Do(exec.Command("sh", "-c", "raftexample() { printf '%s\\n' \"$@\"; }\n"+out.String()).Output())
	o := must.Do(parse(strings.Split(strings.TrimSpace(string(words)), "\n")))
	require.Equal(t, data, o.data)
	require.Equal(t, cluster, o.member.ClusterName)
}

func TestBackupMisuse(t *testing.T) {
	dir := t.TempDir()
	junk := filepath.Join(dir, "junk")
	require.NoError(t, os.WriteFile(junk, []byte("not a backup, whatever its length may be"), 0o600))
	used := filepath.Join(dir, "used")
	require.NoError(t, os.MkdirAll(filepath.Join(used, "1", "x"), 0o700))
	for _, tt := range []struct {
		args   string
		status int
		says   string
	}{
		{"backup", 2, "one file"},
		{"backup " + junk, 2, "already exists"},
		{"backup --data " + dir + " " + dir + "/out", 1, "member.json"},
		{"backup --data " + dir + " --check " + junk, 2, "only one of them"},
		{"backup --check " + junk, 1, junk},
		{"backup --endpoints 127.0.0.1:1 " + dir + "/out", 1, "127.0.0.1:1"},
		{"restore", 2, "one file"},
		{"restore " + junk, 2, "--cluster-name"},
		{"restore --cluster-name new --id 0 " + junk, 2, "id"},
		{"restore --cluster-name new --url nowhere " + junk, 2, "peer URL"},
		{"restore --cluster-name new --data " + used + " " + junk, 2, "in use"},
		{"restore --cluster-name new --data " + dir + "/new " + junk, 1, "bad snapshot"},
		{"restore --cluster-name new " + dir + "/missing", 1, "missing"},
	} {
		args := strings.Fields(tt.args)
		status, _, errs := ran(t, args...)
		require.Equal(t, tt.status, status, "%s: %s", tt.args, errs)
		require.Contains(t, errs, tt.says, tt.args)
		require.NotContains(t, errs, "before the next attempt", "a refused restore creates no files: %s", tt.args)
	}
	require.NoFileExists(t, dir+"/out")
	require.Empty(t, must.Do(filepath.Glob(dir+"/*.partial")))

	cut := filepath.Join(dir, "cut")
	begun := must.Do(io.ReadAll(kvstore.NewBackup("old", strings.NewReader("and no more"))))
	require.NoError(t, os.WriteFile(cut, begun, 0o600))
	begunIn := filepath.Join(dir, "new")
	requireFails(t, 1, "remove "+filepath.Join(begunIn, "1"), "restore", "--cluster-name", "new", "--data", begunIn, cut)
}

// This version must serve the data and backups that earlier versions wrote.
//   - testdata/format2 has the data of a cluster with one member, and a backup. The log was
//     compacted, one request had an idempotency key, and the last write is not in the backup.
//   - testdata/format3.zip has the data of a member that ran with --snapshot-entries 20, got the
//     same requests, and was killed. Format 3 did not change the format of backups.
func TestUpgradeServesOldDataAndBackup(t *testing.T) {
	old := filepath.Join("testdata", "format2")
	format3 := must.Do(zip.OpenReader(filepath.Join("testdata", "format3.zip")))
	defer format3.Close() //nolint:errcheck // the file was only read
	for name, files := range map[string]fs.FS{"format 2": os.DirFS(filepath.Join(old, "data")), "format 3": format3} {
		t.Run(name, func(t *testing.T) {
			data := filepath.Join(t.TempDir(), "data")
			require.NoError(t, os.CopyFS(data, files))
			_, client, _ := alone(t, "--data", data)
			requireFormerState(t, client)
			require.Equal(t, "not in the backup", eventually(t, 200, client, "GET", "/kv/later", ""))
			eventually(t, 204, client, "PUT", "/kv/later", "written today")
		})
	}

	restored := filepath.Join(t.TempDir(), "restored")
	asked(t, "restore", filepath.Join(old, "backup"), "--data", restored,
		"--cluster-name", "new", "--url", "http://127.0.0.1:12379")
	_, client, _ := alone(t, "--data", restored, "--cluster-name", "new")
	requireFormerState(t, client)
	status, _ := ask(client, "GET", "/kv/later", "")
	require.Equal(t, 404, status)
}

// requireFormerState checks the state that all data directories and the backup in testdata have.
func requireFormerState(t *testing.T, client string) {
	t.Helper()
	want := map[string]string{"greeting": "hello again", "keyed": "first"}
	for i := 1; i <= 50; i++ {
		want[fmt.Sprintf("key-%d", i)] = fmt.Sprintf("value-%d", i)
	}
	delete(want, "key-7")
	for key, value := range want {
		status, body := ask(client, "GET", "/kv/"+key, "")
		require.Equal(t, 200, status, key)
		require.Equal(t, value, body, key)
	}
	status, _ := ask(client, "GET", "/kv/key-7", "")
	require.Equal(t, 404, status)

	// The old data record a request with this idempotency key. So the member must not write again,
	// but repeat its answer to that request.
	again := must.Do(http.NewRequest("PUT", "http://"+client+"/kv/keyed", strings.NewReader("first")))
	again.Header.Set("Idempotency-Key", "once")
	resp := must.Do(browser.Do(again))
	require.NoError(t, resp.Body.Close())
	require.Equal(t, `"55"`, resp.Header.Get("ETag"))
}
