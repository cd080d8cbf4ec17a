package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
)

// node is one member, with or without a running process.
type node struct {
	spec memberSpec
	peer api.Member // the id and URL by which other members know this one
	// within is a command prefix that runs a process in the member's network namespace, or empty.
	within []string
	// log is the file with the output of all processes of this member.
	log string

	mu  sync.Mutex
	now process
}

// process is one run of a member.
type process struct {
	cmd      *exec.Cmd
	commands io.WriteCloser
	exited   chan struct{} // closed after the process has ended
}

// process returns the newest process of the member.
func (n *node) process() process {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.now
}

func (n *node) running() bool {
	return !notify.IsClosed(n.process().exited)
}

// awaitExit waits until the process has ended, and returns its exit status. If the process still
// runs after the limit, awaitExit returns an error.
func (n *node) awaitExit(limit time.Duration) (int, error) {
	p := n.process()
	select {
	case <-p.exited:
		return p.cmd.ProcessState.ExitCode(), nil
	case <-time.After(limit):
		return 0, fmt.Errorf("member %d has not ended within %v", n.spec.ID, limit)
	}
}

// lastWords returns the end of the member's log.
func (n *node) lastWords() string {
	data, err := os.ReadFile(n.log)
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return strings.Join(lines[max(0, len(lines)-2):], "\n")
}

// cluster holds the members and the network between them.
type cluster struct {
	dir  string
	tick time.Duration
	net  fabric
	http *http.Client
	// fresh is the client for writes that must not be repeated. It opens a new connection for each
	// write. A reused connection might be closed by the member just as the write is sent, and the
	// outcome of the write would then be unknown.
	fresh *http.Client

	mu    sync.Mutex
	nodes []*node // sorted by id
	last  uint64  // the highest id so far
}

func newCluster(dir string, tick time.Duration, between fabric) *cluster {
	return &cluster{
		dir: dir, tick: tick, net: between,
		fresh: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
		http:  &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 512, IdleConnTimeout: 10 * time.Second}},
	}
}

// add prepares a member with a new id. Its data are below dir.
func (c *cluster) add(dir string) (*node, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last++
	id := c.last
	at, err := c.net.place(id)
	if err != nil {
		return nil, err
	}
	n := &node{
		log:  filepath.Join(c.dir, fmt.Sprintf("member-%d.log", id)),
		peer: api.Member{ID: id, URL: "http://" + at.peer},
		spec: memberSpec{
			ID: id, Dir: filepath.Join(dir, fmt.Sprint(id)), Client: at.client, Proxy: at.proxy, Tick: c.tick,
		},
		within: at.within, now: process{exited: make(chan struct{})},
	}
	close(n.now.exited)
	c.nodes = append(c.nodes, n)
	return n, nil
}

// begin starts a new cluster with three members.
func (c *cluster) begin(ctx context.Context) error {
	for range 3 {
		if _, err := c.add(c.dir); err != nil {
			return err
		}
	}
	for _, n := range c.all() {
		n.spec.Cluster = c.members()
		if err := c.start(n); err != nil {
			return err
		}
	}
	if c.all()[0].spec.Proxy == "" { // without a proxy, the members are beyond loopback
		if err := c.insist(ctx, http.MethodPost, "/bootstrap", ""); err != nil {
			return err
		}
	}
	return c.awaitHealth(ctx, time.Minute)
}

func (c *cluster) start(n *node) error {
	text, err := json.Marshal(n.spec)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	out, err := os.OpenFile(n.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer out.Close() //nolint:errcheck // the process has its own descriptor
	line := append(slices.Clone(n.within), program)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = append(os.Environ(), asMember+"="+string(text))
	cmd.Stdout, cmd.Stderr = out, out
	commands, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(exited)
	}()
	n.mu.Lock()
	defer n.mu.Unlock()
	n.now = process{cmd: cmd, commands: commands, exited: exited}
	return nil
}

// startAll starts all members that are down, and waits until they answer. The caller measures the
// recovery time only from then on, so a slow process start is not part of that time.
func (c *cluster) startAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var started []*node
	for _, n := range c.all() {
		if n.running() {
			continue
		}
		if err := c.start(n); err != nil {
			return err
		}
		started = append(started, n)
	}
	for _, n := range started {
		for {
			_, err := c.status(ctx, n)
			if err == nil {
				break
			}
			if !n.running() || notify.Sleep(ctx, 10*time.Millisecond) != nil {
				return fmt.Errorf("member %d has not started: %w: %s", n.spec.ID, err, n.lastWords())
			}
		}
	}
	return nil
}

// kill kills the process of a member, and waits until it has ended.
func (c *cluster) kill(n *node) {
	if p := n.process(); p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have ended already
		<-p.exited
	}
}

// all returns the members, sorted by id.
func (c *cluster) all() []*node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.nodes)
}

func (c *cluster) members() (all []api.Member) {
	for _, n := range c.all() {
		all = append(all, n.peer)
	}
	return all
}

// links returns the links on which the member sends, and the links on which it receives.
func (c *cluster) links(n *node) (out, in []link) {
	for _, other := range c.all() {
		if other != n {
			out = append(out, link{n.spec.ID, other.spec.ID})
			in = append(in, link{other.spec.ID, n.spec.ID})
		}
	}
	return out, in
}

type answer struct {
	status   int
	body     []byte
	revision uint64 // 0 if the answer has none
	code     string // the code of an error
	// neighbour is the result of the read that was sent in the same batch.
	neighbour *api.BatchResult
	// attemptLog says which members the request was sent to.
	attemptLog string
}

// summary describes the answer in one line. If the status is 0, the body is an error text.
func (a answer) summary() string {
	switch {
	case a.status == 0:
		return string(a.body)
	case a.status < 400:
		return fmt.Sprint(a.status)
	}
	return strings.TrimSpace(fmt.Sprintf("%d %s", a.status, a.body))
}

// errNotSent means that no member got the request, so it had no effect.
var errNotSent = errors.New("not sent")

func (c *cluster) ask(ctx context.Context, n *node, method, path, body string, header ...string) (answer, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+n.spec.Client+path, strings.NewReader(body))
	if err != nil {
		return answer{}, err
	}
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	client := c.http
	if method != http.MethodGet && r.Header.Get("Idempotency-Key") == "" {
		client = c.fresh
	}
	resp, err := client.Do(r)
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
			err = fmt.Errorf("%w: %w", errNotSent, err)
		}
		return answer{}, err
	}
	data, err := io.ReadAll(resp.Body)
	a := answer{status: resp.StatusCode, body: data}
	if tag := resp.Header.Get("ETag"); tag != "" && err == nil {
		a.revision, err = strconv.ParseUint(strings.Trim(tag, `"`), 10, 64)
	}
	if a.status >= 400 {
		var refusal struct{ Code string }
		if json.Unmarshal(data, &refusal) == nil {
			a.code = refusal.Code
		}
	}
	return a, errors.Join(err, resp.Body.Close())
}

func (c *cluster) askWithin(
	ctx context.Context, limit time.Duration, n *node, method, path, body string,
) (answer, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return c.ask(ctx, n, method, path, body)
}

// insist sends a request to one running member after the other until one answers 2xx. It
// gives up after a minute.
func (c *cluster) insist(ctx context.Context, method, path, body string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	last := errors.New("no member runs")
	for {
		for _, n := range c.all() {
			if !n.running() {
				continue
			}
			a, err := c.askWithin(ctx, 5*time.Second, n, method, path, body)
			if err == nil && a.status < 300 {
				return nil
			}
			last = cmp.Or(err, fmt.Errorf("%d: %s", a.status, strings.TrimSpace(string(a.body))))
		}
		if notify.Sleep(ctx, 50*time.Millisecond) != nil {
			return fmt.Errorf("%s %s: %w", method, path, last)
		}
	}
}

func (c *cluster) status(ctx context.Context, n *node) (api.Status, error) {
	var st api.Status
	a, err := c.askWithin(ctx, time.Second, n, http.MethodGet, "/status", "")
	if err == nil {
		err = json.Unmarshal(a.body, &st)
	}
	return st, err
}

// leader returns the running leader with the highest term, or nil if there is none.
func (c *cluster) leader(ctx context.Context) *node {
	var leader *node
	term := uint64(0)
	for _, n := range c.all() {
		if !n.running() {
			continue
		}
		if st, err := c.status(ctx, n); err == nil && st.Role == "leader" && st.Term > term {
			leader, term = n, st.Term
		}
	}
	return leader
}

// awaitLeader waits until a leader accepts a write.
func (c *cluster) awaitLeader(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		if n := c.leader(ctx); n != nil {
			a, err := c.askWithin(ctx, time.Second, n, http.MethodPut, "/kv/healed", "1")
			if err == nil && a.status == http.StatusNoContent {
				return nil
			}
		}
		if notify.Sleep(ctx, 10*time.Millisecond) != nil {
			return fmt.Errorf("there is no leader after %v", limit)
		}
	}
}

// awaitHealth waits until all members have caught up, and serve linearizable reads.
func (c *cluster) awaitHealth(ctx context.Context, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, n := range c.all() {
		if err := c.awaitMember(ctx, n); err != nil {
			return err
		}
	}
	return nil
}

// awaitMember waits until the member has caught up, and serves linearizable reads.
func (c *cluster) awaitMember(ctx context.Context, n *node) error {
	for {
		if !n.running() {
			return fmt.Errorf("member %d has ended: %s", n.spec.ID, n.lastWords())
		}
		a, err := c.askWithin(ctx, 5*time.Second, n, http.MethodGet, "/kv/no-such-key", "")
		if err == nil && a.status == http.StatusNotFound {
			return nil
		}
		if notify.Sleep(ctx, 20*time.Millisecond) != nil {
			return fmt.Errorf("member %d does not serve: %d %s %v", n.spec.ID, a.status, a.body, err)
		}
	}
}

func (c *cluster) shutDown(n *node) error {
	if err := n.process().cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	status, err := n.awaitExit(20 * time.Second)
	if err == nil && status != 0 {
		err = fmt.Errorf("member %d has ended with status %d: %s", n.spec.ID, status, n.lastWords())
	}
	return err
}

// join adds a new member to the cluster, first as a learner. Its data are below dir.
func (c *cluster) join(ctx context.Context, dir string) (*node, error) {
	n, err := c.add(dir)
	if err != nil {
		return nil, err
	}
	url := n.peer.URL
	n.spec.Cluster, n.spec.Join = c.members(), true
	path := fmt.Sprintf("/members/%d", n.spec.ID)
	if err := c.insist(ctx, http.MethodPost, path+"?learner=true", url); err != nil {
		return nil, err
	}
	if err := c.start(n); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := c.awaitMember(ctx, n); err != nil {
		return nil, err
	}
	return n, c.insist(ctx, http.MethodPost, path, url)
}

// remove removes a member from the cluster, and then deletes its data.
func (c *cluster) remove(ctx context.Context, n *node) error {
	if err := c.insist(ctx, http.MethodDelete, fmt.Sprintf("/members/%d", n.spec.ID), ""); err != nil {
		return err
	}
	// A member that runs learns that it was removed, and stops.
	if _, err := n.awaitExit(20 * time.Second); err != nil {
		return err
	}
	c.mu.Lock()
	c.nodes = slices.DeleteFunc(c.nodes, func(other *node) bool { return other == n })
	c.mu.Unlock()
	return os.RemoveAll(n.spec.Dir)
}

// startInVain starts a member that has lost its data, and checks that it does not get to serve.
// Either the other members refuse it, or it keeps waiting for members that no longer exist.
func (c *cluster) startInVain(n *node) error {
	if err := c.start(n); err != nil {
		return err
	}
	status, err := n.awaitExit(10 * time.Second)
	says := "restore them, or replace this member"
	if err != nil {
		c.kill(n)
		status, says = 1, "waiting until most of the other members know this new one"
	}
	if words := n.lastWords(); status == 0 || !strings.Contains(words, says) {
		return fmt.Errorf("member %d was started without its data, and has not said %q: %s", n.spec.ID, says, words)
	}
	return nil
}

// replace deletes a member's data, and checks that the member then fails to run. After that, it
// replaces the member with a new one.
func (c *cluster) replace(ctx context.Context, n *node) error {
	c.kill(n)
	if err := os.RemoveAll(n.spec.Dir); err != nil {
		return err
	}
	if err := c.startInVain(n); err != nil {
		return err
	}
	if err := c.remove(ctx, n); err != nil {
		return err
	}
	_, err := c.join(ctx, c.dir)
	return err
}
