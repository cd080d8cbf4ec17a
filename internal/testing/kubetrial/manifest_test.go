package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/assert/yaml"
	"github.com/stretchr/testify/require"
)

const (
	guide         = "../../../docs/operate/kubernetes.md"
	podPath       = "StatefulSet.spec.template.spec."
	containerPath = podPath + "containers.0."
)

func read(name string) string {
	return strings.ReplaceAll(string(must(os.ReadFile(name))), "\r\n", "\n")
}

// manifest returns the values of the manifest by their paths, such as "Service.spec.ports.0.name".
// The paths of the Service locks-client begin with "Service-client".
func manifest(t *testing.T) map[string]string {
	values := map[string]string{}
	var add func(path string, value any)
	add = func(path string, value any) {
		values[path] = fmt.Sprint(value)
		switch value := value.(type) {
		case object:
			for key, v := range value {
				add(path+"."+key, v)
			}
		case []any:
			for i, v := range value {
				add(fmt.Sprint(path, ".", i), v)
			}
		}
	}
	for document := range strings.SplitSeq(read("../../../examples/locks/deploy/statefulset.yml"), "\n---\n") {
		var o object
		require.NoError(t, yaml.Unmarshal([]byte(document), &o))
		add(fmt.Sprint(o["kind"], strings.TrimPrefix(o["metadata"].(object)["name"].(string), "locks")), o)
	}
	return values
}

func TestManifestSettings(t *testing.T) {
	m := manifest(t)
	labels := m["StatefulSet.spec.template.metadata.labels"]
	for _, c := range []struct{ neededFor, path, want string }{
		{"founding", "StatefulSet.spec.podManagementPolicy", "Parallel"},
		{"founding", "Service.spec.publishNotReadyAddresses", "true"},
		{"names", "Service.spec.clusterIP", "None"},
		{"names", "Service.spec.selector", labels},
		{"names", "Service.metadata.name", m["StatefulSet.spec.serviceName"]},
		{"clients", "Service-client.spec.selector", labels},
		{"clients", "Service-client.spec.publishNotReadyAddresses", ""},
		{"Pod Security", podPath + "securityContext.runAsNonRoot", "true"},
		{"Pod Security", podPath + "securityContext.seccompProfile.type", "RuntimeDefault"},
		{"Pod Security", containerPath + "securityContext.allowPrivilegeEscalation", "false"},
		{"Pod Security", containerPath + "securityContext.capabilities.drop", "[ALL]"},
		{"evictions", "PodDisruptionBudget.spec.maxUnavailable", "1"},
		{"evictions", "PodDisruptionBudget.spec.selector.matchLabels", labels},
		{"a recovery", "StatefulSet.metadata.labels", labels},
		{"a frozen process", containerPath + "livenessProbe.terminationGracePeriodSeconds", "30"},
		{"a start that hangs", containerPath + "startupProbe.terminationGracePeriodSeconds", "30"},
		{"updates", containerPath + "readinessProbe.httpGet.path", "/raft/ready"},
		{"waiting for a majority", containerPath + "startupProbe.httpGet.path", "/raft/health"},
		{"waiting for a majority", containerPath + "livenessProbe.httpGet.path", "/raft/health"},
	} {
		assert.Equal(t, c.want, m[c.path], "%s, for %s", c.path, c.neededFor)
	}
}

func TestGracePeriodOutlastsTheHook(t *testing.T) {
	m := manifest(t)
	wait, found := strings.CutPrefix(m[containerPath+"lifecycle.preStop.exec.command.2"], "--wait=")
	require.True(t, found)
	assert.Greater(t, must(time.ParseDuration(m[podPath+"terminationGracePeriodSeconds"]+"s")), must(time.ParseDuration(wait)))
	assert.Contains(t, m[containerPath+"args"], "-listen=:8000 ")
	assert.Equal(t, "--url=https://127.0.0.1:8000/raft/", m[containerPath+"lifecycle.preStop.exec.command.3"])
}

func TestPeersAndCertificateNameEachPod(t *testing.T) {
	m := manifest(t)
	var names []string
	for i := range must(strconv.Atoi(m["StatefulSet.spec.replicas"])) {
		names = append(names, fmt.Sprintf("%s-%d.%s", m["StatefulSet.metadata.name"], i, m["Service.metadata.name"]))
	}
	assert.Contains(t, m[containerPath+"args"], "-peers="+strings.Join(names, ":8000,")+":8000 ")
	assert.Contains(t, read(guide), "raftctl certs issue --dir locks-certs "+strings.Join(names, " ")+" "+m["Service-client.metadata.name"]+"\n")
}

func TestTrialRunsEachProcedureOfTheGuide(t *testing.T) {
	for _, section := range regexp.MustCompile(`\n##+ `).Split(read(guide), -1) {
		heading, text, _ := strings.Cut(section, "\n")
		assert.Equal(t, strings.Contains(text, "```sh"), strings.Contains(read("steps"), `guide "`+heading+`"`), heading)
	}
}
