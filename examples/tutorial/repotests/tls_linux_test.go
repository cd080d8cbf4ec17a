package repotests

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafthttp"
)

// servers runs the shell blocks of a page. Each of its hosts becomes another loopback address.
type servers struct {
	*testing.T
	dir, page string
	addresses map[string]string
	local     *strings.Replacer
}

// newServers builds a program and raftctl, and issues the certificates of the page, and one for another service.
func newServers(t *testing.T, page, name, source, port string) *servers {
	tier.Long(t)
	if _, err := exec.LookPath("curl"); err != nil {
		ci.Missing(t, "curl is not installed")
	}
	s := &servers{T: t, dir: t.TempDir(), page: page, addresses: map[string]string{}}
	compile(t, root, source, filepath.Join(s.dir, name))
	compile(t, root, "./cmd/raftctl", filepath.Join(s.dir, "raftctl"))
	pairs := []string{"raftctl ", "./raftctl ", "one two three", "127.0.0.2 127.0.0.3 127.0.0.4",
		"/etc/service/tls", "certs/members", "/var/lib/service", "data", "curl ", "curl --fail-with-body -sS -m 20 --noproxy '*' "}
	for i, host := range []string{"one", "two", "three", "four"} {
		s.addresses[host] = strings.Replace(ports.Reserve(t), "127.0.0.1", fmt.Sprint("127.0.0.", i+2), 1)
		pairs = append(pairs, host+":"+port, s.addresses[host])
	}
	s.local = strings.NewReplacer(pairs...)
	s.insist(blockOf(t, page, "certs issue") + "raftctl certs issue --dir certs --name web web.example")
	return s
}

func (s *servers) command(script string) *exec.Cmd {
	cmd := exec.CommandContext(s.Context(), "sh", "-ec", s.local.Replace(script))
	cmd.Dir = s.dir
	return cmd
}

// start runs a script whose last line is a member.
func (s *servers) start(script string) (kill func()) {
	last := strings.LastIndex(strings.TrimSpace(script), "\n") + 1
	cmd := s.command(script[:last] + "exec " + script[last:])
	cmd.Stderr = s.Output()
	require.NoError(s, cmd.Start())
	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	s.Cleanup(kill)
	return kill
}

func (s *servers) insist(script string) string {
	s.Helper()
	var output []byte
	require.Eventually(s, func() bool {
		var err error
		output, err = s.command(script).CombinedOutput()
		s.Logf("%s", output)
		return err == nil
	}, time.Minute, 100*time.Millisecond, script)
	return strings.TrimSpace(string(output))
}

func curlAs(name string) string {
	return strings.ReplaceAll("curl --cacert certs/NAME/ca.crt --cert certs/NAME/tls.crt --key certs/NAME/tls.key ", "NAME", name)
}

// requireOnlyForClients takes the arguments of curl.
func (s *servers) requireOnlyForClients(requests ...string) {
	for _, request := range requests {
		for script, want := range map[string]string{
			curlAs("web") + request:                                  "403",
			"curl --cacert certs/web/ca.crt " + request:              "curl: (",
			"curl " + strings.Replace(request, "https:", "http:", 1): "curl: (",
		} {
			output, err := s.command(script).CombinedOutput()
			require.Error(s, err, script)
			require.Contains(s, string(output), want, script)
		}
	}
}

func TestTutorialWithTLSAsWritten(t *testing.T) {
	s := newServers(t, guide, "service", "./examples/tutorial", "7301")
	cluster := s.insist("./service -new-cluster -peers one:7301,two:7301,three:7301")
	var kills []func()
	for id := 1; id <= 3; id++ {
		kills = append(kills, s.start(blockWith(t, "-init bootstrap", "4711", cluster, "-id 1", fmt.Sprint("-id ", id))))
	}
	s.insist(blockWith(t, "--cacert"))
	s.requireOnlyForClients("-d greeting=bad https://one:7301/write", "-d greeting https://one:7301/read",
		"-d remove=2 https://one:7301/members", "https://one:7301/status")

	// Only the new member needs the certificate with its host.
	s.insist("mkdir new && cp certs/ca.* new && cp -R certs/members new && raftctl certs issue --dir new 127.0.0.5")
	fourth := "./service -id 4 -cluster " + cluster + " -dir data -tls new/members -address four:7301"
	s.start(fourth + " -init join\n" + fourth)
	kills[2]()
	client := curlAs("service-client")
	change := client + "-d 'add=4&address=four:7301&remove=3' "
	s.insist(change + "https://one:7301/members || " + change + "https://two:7301/members")
	kills[0]()
	require.Equal(t, "hello", s.insist(client+"-d greeting https://four:7301/read"))
}

// The manual of examples/kv has the same steps as the tutorial's.
func TestKVWithTLSAsWritten(t *testing.T) {
	s := newServers(t, "examples/kv/README.md", "kv", "./examples/kv", "7201")
	for id := 1; id <= 3; id++ {
		s.start(blockOf(t, s.page, "./kv -id", "-id 1", fmt.Sprint("-id ", id)))
	}
	s.insist(blockOf(t, s.page, "--cacert"))
	s.requireOnlyForClients("-X PUT -d bad https://one:7201/keys/greeting", "https://one:7201/keys/greeting", "https://one:7201/status",
		"-X DELETE https://one:7201/members/2", "-X POST https://one:7201/bootstrap", "https://one:7201"+rafthttp.Path)

	s.insist("mkdir new && cp certs/ca.* new && cp -R certs/members new && raftctl certs issue --dir new 127.0.0.5")
	s.start("./kv -id 4 -join -tls new/members -members 1=one:7201,2=two:7201,4=four:7201")
	client := curlAs("kv-client")
	s.insist(client + "-X PUT -d four:7201 https://one:7201/members/4")
	require.Equal(t, "hello", s.insist(client+"https://four:7201/keys/greeting"))
}
