package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/clientport"
	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

func TestMain(m *testing.M) {
	processes.Main(m, func() {
		if os.Args[1] == "chaos" {
			runChaosHost(os.Args[2:])
		} else {
			main()
		}
	})
}

const (
	chaosGroups  = 1000
	chaosClients = 48
)

// runChaosHost runs a host with replica.Config.Quiesce. args holds, in this order:
//   - the host's id and its directory;
//   - the addresses at which it listens for other hosts and for clients;
//   - the addresses of all hosts, as JSON. They lead to proxies, which can break the connections.
func runChaosHost(args []string) {
	slog.SetLogLoggerLevel(slog.LevelError)
	id, err := strconv.ParseUint(args[0], 10, 64)
	hosts := map[uint64]string{}
	if err == nil {
		err = json.Unmarshal([]byte(args[4]), &hosts)
	}
	var s *shards
	if err == nil {
		s, err = open(context.Background(), replica.Config{
			ID: id, Dir: args[1], Listen: args[2], Members: hosts, Quiesce: true, SnapshotBytes: 5000,
		}, chaosGroups)
	}
	var port *clientport.Port
	if err == nil {
		port, err = clientport.Open(args[3], nil, false)
	}
	if err == nil {
		err = s.serve(context.Background(), port)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// chaos holds three hosts under attack, and the answers that clients get meanwhile.
type chaos struct {
	*processes.Cluster
	t       *testing.T
	network *network
	began   time.Time
	keys    []string // one counter for each group

	mu        sync.Mutex
	histories [][]operation // one for each group
}

// Clients add to counters in 1,000 groups while hosts are killed, suspended and cut off. All
// counters must be linearizable. To run this test for 10 minutes:
//
//	RAFTTEST_LONG=1 SHARDS_CHAOS=10m go test -v -run Chaos -timeout 20m ./examples/shards
func TestChaos(t *testing.T) {
	tier.Long(t)
	duration := 5 * time.Second
	if long := os.Getenv("SHARDS_CHAOS"); long != "" {
		var err error
		duration, err = time.ParseDuration(long)
		require.NoError(t, err)
	}
	c := newChaos(t)
	stop := make(chan struct{})
	var clients sync.WaitGroup
	for i := range chaosClients {
		clients.Go(func() { c.count(i, stop) })
	}
	for time.Since(c.began) < duration {
		c.attack()
	}
	close(stop)
	clients.Wait()
	c.check()
}

func newChaos(t *testing.T) *chaos {
	c := &chaos{t: t, network: newNetwork(), histories: make([][]operation, chaosGroups), keys: make([]string, chaosGroups)}
	for found, i := 0, 0; found < chaosGroups; i++ {
		if key := strconv.Itoa(i); c.keys[groupOf(key, chaosGroups)] == "" {
			c.keys[groupOf(key, chaosGroups)] = key
			found++
		}
	}
	dir, hosts := t.TempDir(), map[int]string{}
	address := func(id int) string { return fmt.Sprintf("127.0.0.1:%d", c.Port()+id) }
	c.Cluster = processes.New(t, func(id int) []string {
		members, err := json.Marshal(hosts)
		require.NoError(t, err)
		return []string{"chaos", strconv.Itoa(id), filepath.Join(dir, strconv.Itoa(id)), address(id), address(1000 + id), string(members)}
	})
	for id := 1; id <= 3; id++ {
		hosts[id] = c.network.place(t, id, address(id))
	}
	for id := 1; id <= 3; id++ {
		c.Start(id)
	}
	c.recovered()
	c.began = time.Now()
	return c
}

// recovered waits until all hosts answer reads of all groups.
func (c *chaos) recovered() {
	for id := 1; id <= 3; id++ {
		for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
			status, body, err := c.Request(c.t.Context(), http.MethodGet, id, "counters")
			if err == nil && status == http.StatusOK {
				break
			}
			if status != 0 {
				c.t.Logf("after %v: host %d: %s", time.Since(began).Round(time.Millisecond), id, body)
			}
			require.Less(c.t, time.Since(began), 4*requestTimeout, "host %d: %s", id, body)
		}
	}
}

// attack starts a random attack, waits for a while, and ends it. Then all groups must recover.
func (c *chaos) attack() {
	order := rand.Perm(3)
	a, b, other := order[0]+1, order[1]+1, order[2]+1
	wait := func(most time.Duration) { time.Sleep(rand.N(most)) }
	outage := func(begin, end func(host int), most time.Duration, ids []int) {
		for _, id := range ids {
			begin(id)
		}
		wait(most)
		for _, id := range ids {
			end(id)
		}
	}
	restart := func(ids ...int) { outage(c.Kill, func(id int) { c.Start(id) }, 3*time.Second, ids) }
	suspend := func(ids ...int) { outage(c.Suspend, c.Resume, 6*time.Second, ids) }
	interrupt := func(f fault, links ...link) {
		c.network.set(f, links...)
		wait(8 * time.Second)
		c.network.set(works)
	}
	into, from := []link{{b, a}, {other, a}}, []link{{a, b}, {a, other}}
	attacks := []struct {
		name string
		run  func()
	}{
		{"one host killed", func() { restart(a) }},
		{"two hosts killed", func() { restart(a, b) }},
		{"all hosts killed", func() { restart(a, b, other) }},
		{"a host killed again while it starts", func() {
			for range 4 {
				c.Kill(a)
				c.Start(a)
				wait(time.Second)
			}
		}},
		{"one host suspended", func() { suspend(a) }},
		{"two hosts suspended", func() { suspend(a, b) }},
		{"one host cut off", func() { interrupt(cut, append(into, from...)...) }},
		{"one host receives no messages", func() { interrupt(silent, into...) }},
		{"messages of one host are lost", func() { interrupt(silent, from...) }},
		{"a link cut", func() { interrupt(cut, link{a, b}, link{b, a}) }},
		{"a link loses all messages", func() { interrupt(silent, link{a, b}, link{b, a}) }},
		{"one host cut off, another killed", func() {
			c.network.set(silent, append(into, from...)...)
			restart(b)
			c.network.set(works)
		}},
	}
	attack := attacks[rand.N(len(attacks))]
	c.t.Logf("%v: %s: %v", time.Since(c.began).Round(time.Second), attack.name, order)
	attack.run()
	ended := time.Now()
	c.recovered()
	c.t.Logf("recovered after %v", time.Since(ended).Round(time.Millisecond))
	wait(time.Second)
}

// count runs one client, which adds to counters and reads them, always through the same host.
func (c *chaos) count(client int, stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		default:
		}
		// Most clients use the same eight groups, so that their operations overlap. The eight groups
		// change every 200 ms.
		group := int(time.Since(c.began)/(200*time.Millisecond))*8 + rand.N(8)
		if client%4 == 0 {
			group = rand.N(chaosGroups)
		}
		c.operate(1+client%3, group%chaosGroups, rand.N(3) > 0)
	}
}

// operate performs an operation on the counter of a group, and records the result for the final
// check.
func (c *chaos) operate(host, group int, adds bool) {
	method, path := http.MethodGet, "counters/"+c.keys[group]
	if adds {
		method, path = http.MethodPost, path+"?by=1"
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	o := operation{adds: adds, start: time.Since(c.began)}
	status, body, err := c.Request(ctx, method, host, path)
	o.end = time.Since(c.began)
	var failed *net.OpError
	switch {
	case err == nil && status == http.StatusOK:
		o.value, err = strconv.Atoi(body)
		assert.NoError(c.t, err)
	case err == nil && status == http.StatusServiceUnavailable || !adds:
		return // a refused addition and a failed read have no effect
	case errors.As(err, &failed) && failed.Op == "dial":
		time.Sleep(20 * time.Millisecond)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.histories[group] = append(c.histories[group], o)
}

// check adds to each counter once more, and reads it on all hosts. Then it checks the history.
func (c *chaos) check() {
	adds, reads, unanswered := 0, 0, 0
	for group := range c.histories {
		c.operate(1, group, true)
		for host := 1; host <= 3; host++ {
			c.operate(host, group, false)
		}
		history := c.histories[group]
		assert.NoError(c.t, checkHistory(history), "group %d", group+1)
		for _, o := range history {
			switch {
			case !o.adds:
				reads++
			case o.value > 0:
				adds++
			default:
				unanswered++
			}
		}
	}
	c.t.Logf("%d groups: %d additions, %d reads, %d additions without an answer", chaosGroups, adds, reads, unanswered)
	assert.Positive(c.t, adds)
}
