package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
)

// A greeting names the address at which its receiver has bootstrapped the cluster alone. The last release neither sends
// nor reads that field. A write through a follower needs the connections with the leader in both directions.
func TestUpgradeAfterTheOnlyInitialMemberHasMoved(t *testing.T) {
	tier.Long(t)
	race.Skip(t) // the members are other processes
	last := buildProgram(t, released.Source(t, released.Last().Commit), "examples/counters")
	current := buildProgram(t, filepath.Join("..", ".."), "examples/counters")
	for name, tt := range map[string]struct{ initial, added string }{
		"the initial member is old": {initial: last, added: current},
		"the added members are old": {initial: current, added: last},
	} {
		t.Run(name, func(t *testing.T) {
			all := []*counters{newCounters(t), newCounters(t), newCounters(t)}
			initial, added := all[0], all[1:]
			u := user{t: t, env: map[string]string{"RAFTCTL_URL": "http://" + initial.clients + "/raft/", "RAFTCTL_TOKEN": token}}
			initial.restart(tt.initial, initial)
			u.expect(0, "status --wait 50s")
			for _, c := range added {
				c.restart(tt.added, all...)
				u.expect(0, "members add "+c.address)
			}

			visits := 0
			leadInTurn := func() {
				for _, leader := range all {
					u.expect(0, "status --wait 50s")
					u.expect(0, "lead "+leader.address)
					for _, c := range all {
						visits++
						c.expectIncrement(visits)
					}
				}
			}
			leadInTurn()

			moved := ports.Reserve(t)
			u.expect(0, "members move "+initial.address+" "+moved)
			initial.address = moved
			initial.restart(tt.initial, all...)
			leadInTurn()

			// Each member changes its release, and reads the first address from the directory that the other release wrote.
			initial.restart(tt.added, all...)
			for _, c := range added {
				c.restart(tt.initial, all...)
			}
			leadInTurn()
			u.expect(0, "verify", "equal")
		})
	}
}

// counters is a server that runs examples/counters.
type counters struct {
	t                     *testing.T
	dir, address, clients string
	kill                  func()
}

func newCounters(t *testing.T) *counters {
	return &counters{t: t, dir: t.TempDir(), address: ports.Reserve(t), clients: ports.Reserve(t), kill: func() {}}
}

// restart kills the server's process, if it has one, and starts this program.
func (c *counters) restart(program string, peers ...*counters) {
	c.kill()
	var addresses []string
	for _, peer := range peers {
		addresses = append(addresses, peer.address)
	}
	cmd := exec.Command(program, "-dir", c.dir, "-address", c.address, "-http", c.clients, "-peers", strings.Join(addresses, ","))
	cmd.Env = append(os.Environ(), "RAFT_TOKEN="+token)
	cmd.Stderr = c.t.Output()
	require.NoError(c.t, cmd.Start())
	c.kill = sync.OnceFunc(func() {
		assert.NoError(c.t, cmd.Process.Kill())
		_ = cmd.Wait() // it reports the kill
	})
	c.t.Cleanup(c.kill)
}

func (c *counters) expectIncrement(want int) {
	c.t.Helper()
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Post("http://"+c.clients+"/visits?by=1", "", nil)
	require.NoError(c.t, err)
	defer response.Body.Close()
	require.Equal(c.t, fmt.Sprintln(want), string(must(io.ReadAll(response.Body))))
}
