package deploy_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/certs"
)

const asMember = "DEPLOY_TEST_RUN_AS_MEMBER"

func TestMain(m *testing.M) {
	if os.Getenv(asMember) == "" {
		os.Exit(m.Run())
	}
	serve(must(strconv.ParseUint(os.Args[1], 10, 64)), os.Args[2], os.Args[3:6], os.Args[6:9])
}

// careless is a machine with a mistake: a command differs between the processes.
type careless struct{ N int }

func (c *careless) Apply(by int) int          { c.N += by * os.Getpid(); return c.N }
func (c *careless) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(c) }
func (c *careless) Snapshot() (func(io.Writer) error, error) {
	state := *c
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (c *careless) Digest() (func(replica.DigestWriter) error, error) {
	write, err := c.Snapshot()
	return func(w replica.DigestWriter) error { return write(w) }, err
}

// serve runs a member, and a Host with one group, until its standard input ends. Each byte there is a
// command for both. It inherits the listeners for both, and one for HTTPS.
func serve(id uint64, dir string, members, hosts []string) {
	ctx, secure := context.Background(), must(certs.Load(filepath.Join(dir, "tls")))
	listener := func(n uintptr) net.Listener { return must(net.FileListener(os.NewFile(3+n, ""))) }
	config := func(name string, l net.Listener) replica.Config {
		return replica.Config{ID: id, Dir: filepath.Join(dir, fmt.Sprint(name, id)), Listener: l, TLS: secure, VerifyEvery: 500 * time.Millisecond,
			Logger: slog.New(slog.DiscardHandler)}
	}
	byID := func(a []string) map[uint64]string { return map[uint64]string{1: a[0], 2: a[1], 3: a[2]} }
	alone, shared := config("member", listener(0)), config("host", listener(1))
	alone.Members, shared.Members = byID(members), byID(hosts)
	member, host := must(replica.Open(ctx, alone, &careless{})), must(replica.NewHost(shared))
	group := must(replica.Start(ctx, host, replica.Group{ID: 7, Members: shared.Members}, &careless{}))
	http.Handle("/raft/", admin.Handler(member, admin.Options{}))
	http.Handle("/host/", admin.Handler(host, admin.Options{}))
	go http.Serve(tls.NewListener(listener(2), &tls.Config{GetCertificate: secure.GetCertificate}), nil)
	for {
		if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
			return
		}
		must(member.Do(ctx, 1))
		must(group.Do(ctx, 1))
	}
}

type process struct {
	*exec.Cmd
	commands io.Writer
	https    string
}

func start(t *testing.T, cmd *exec.Cmd) {
	cmd.Stderr = t.Output()
	require.NoError(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() }) // it may have been killed already
}

func startProcesses(t *testing.T, dir string) (all [3]process) {
	var addresses [3][]string
	var files [3][]*os.File
	for i := range all {
		for kind := range addresses {
			l := must(net.Listen("tcp", "127.0.0.1:0"))
			f := must(l.(*net.TCPListener).File())
			defer l.Close()
			defer f.Close()
			addresses[kind], files[i] = append(addresses[kind], l.Addr().String()), append(files[i], f)
		}
	}
	for i := range all {
		cmd := exec.Command(os.Args[0], slices.Concat([]string{fmt.Sprint(i + 1), dir}, addresses[0], addresses[1])...)
		cmd.Env, cmd.ExtraFiles = append(os.Environ(), asMember+"=1"), files[i]
		all[i] = process{cmd, must(cmd.StdinPipe()), addresses[2][i]}
		start(t, cmd)
	}
	return all
}

// prometheus is the URL of a running Prometheus.
type prometheus string

// startPrometheus uses the files of this directory, with shorter times, and with a second job for the Hosts.
func startPrometheus(t *testing.T, dir string, targets [3]process) prometheus {
	config := strings.NewReplacer("10s", "200ms", "10.0.0.1:8000", targets[0].https, "10.0.0.2:8000", targets[1].https, "10.0.0.3:8000", targets[2].https).
		Replace(read("prometheus.yml"))
	require.NotContains(t, config, "10.0.0.")
	_, job, _ := strings.Cut(config, "scrape_configs:\n")
	config += strings.NewReplacer("counters", "hosts", "/raft/", "/host/").Replace(job)
	rules := regexp.MustCompile(`for: \w+`).ReplaceAllString(read("alerts.yml"), "for: 1s")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "alerts.yml"), []byte(rules), 0o600))
	address := ports.Reserve(t)
	cmd := exec.Command("prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=series", "--log.level=warn", "--web.listen-address="+address)
	cmd.Dir = dir
	start(t, cmd)
	return prometheus("http://" + address)
}

func (p prometheus) get(t require.TestingT, path string, data any) {
	response, err := http.Get(string(p) + "/api/v1/" + path)
	require.NoError(t, err)
	defer response.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
	require.Empty(t, answer.Error, path)
}

// query returns the labels of the series that an expression yields.
func (p prometheus) query(t require.TestingT, expression string) (labels []map[string]string) {
	var data struct {
		Result []struct{ Metric map[string]string }
	}
	p.get(t, "query?query="+url.QueryEscape(expression), &data)
	for _, r := range data.Result {
		labels = append(labels, r.Metric)
	}
	return labels
}

func eventually(t *testing.T, check func(t *assert.CollectT)) {
	t.Helper()
	require.EventuallyWithT(t, check, time.Minute, 200*time.Millisecond)
}

// expect waits until exactly these alerts are active, each as "job name peer", and all of them fire.
func (p prometheus) expect(t *testing.T, want ...string) {
	t.Helper()
	eventually(t, func(t *assert.CollectT) {
		var data struct {
			Groups []struct {
				Rules []struct {
					Name, Health, LastError string
					Alerts                  []struct {
						State               string
						Labels, Annotations map[string]string
					}
				}
			}
		}
		p.get(t, "rules", &data)
		require.Len(t, data.Groups, 1)
		var got []string
		for _, rule := range data.Groups[0].Rules {
			require.Equal(t, "ok", rule.Health, "%s: %s", rule.Name, rule.LastError)
			for _, a := range rule.Alerts {
				if rule.Name == "ReplicaSlowDisk" || rule.Name == "ReplicaLeaderUnstable" { // these depend on the load of this machine
					continue
				}
				require.Equal(t, "firing", a.State, rule.Name)
				require.NotRegexp(t, `error expanding|no value|  `, a.Annotations["summary"])
				got = append(got, strings.TrimSpace(a.Labels["job"]+" "+rule.Name+" "+a.Labels["peer"]))
			}
		}
		require.ElementsMatch(t, want, slices.Compact(slices.Sorted(slices.Values(got))))
	})
}

func inBothJobs(alerts ...string) (all []string) {
	for _, alert := range alerts {
		all = append(all, "counters "+alert, "hosts "+alert)
	}
	return all
}

func TestPrometheusAlerts(t *testing.T) {
	tier.Long(t)
	if _, err := exec.LookPath("prometheus"); err != nil {
		ci.Missing(t, err)
	}
	dir := t.TempDir()
	authority := must(certs.OpenAuthority(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"), "test"))
	files := certs.In(filepath.Join(dir, "tls"))
	renew := func(days time.Duration) {
		require.NoError(t, authority.Issue(files.Cert, files.Key, certs.ForHosts("members", nil), days*24*time.Hour))
	}
	require.NoError(t, authority.WriteTrusted(files.CA))
	renew(10)
	processes := startProcesses(t, dir)
	p := startPrometheus(t, dir, processes)
	p.expect(t, inBothJobs("ReplicaCertificateExpires")...)
	renew(365)
	p.expect(t)

	for _, job := range []string{"counters", "hosts"} {
		variables := strings.NewReplacer("$job", job, "$__rate_interval", "1m")
		for _, panel := range panels(t) {
			for _, target := range panel.Targets {
				if job == "hosts" || !strings.HasPrefix(target.Expr, "replica_groups_") || strings.Contains(target.Expr, " or ") {
					eventually(t, func(t *assert.CollectT) {
						require.NotEmpty(t, p.query(t, variables.Replace(target.Expr)), "panel %q for %s", panel.Title, job)
					})
				}
			}
		}
	}

	must(processes[0].commands.Write([]byte{1}))
	diverged := []string{"counters ReplicaDiverged", "counters ReplicaAllDiverged", "hosts ReplicaGroupsDiverged"}
	p.expect(t, diverged...)

	// kill ends a follower, and returns the alert for it.
	kill := func() string {
		var follower map[string]string
		eventually(t, func(t *assert.CollectT) {
			followers := p.query(t, `replica_leader == 0`)
			require.NotEmpty(t, followers)
			follower = followers[0]
		})
		require.NoError(t, processes[must(strconv.Atoi(follower["member"]))-1].Process.Kill())
		return "ReplicaPeerSilent " + follower["member"]
	}
	first := kill()
	p.expect(t, slices.Concat(diverged, inBothJobs("ReplicaMemberDown", first))...)
	second := kill()
	p.expect(t, slices.Concat(diverged, inBothJobs("ReplicaMemberDown", first, second), []string{"counters ReplicaNoMajority", "hosts ReplicaGroupsLeaderless"})...)
	kill() // the former leader
	p.expect(t, inBothJobs("ReplicaMemberDown", "ReplicaClusterDown")...)
}
