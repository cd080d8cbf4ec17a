package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/raft/raft/compare/internal/proxy"
)

// cluster runs the members 1 to 3 with the tutorial's default settings.
type cluster struct {
	id           string
	ctx          context.Context
	program, dir string
	roundTrip    time.Duration
	members      []*member
}

type member struct {
	id int
	// Clients call listen. Peers dial address, which is that of the proxy if the cluster has a round trip.
	listen, address string
	proxy           *proxy.Proxy
	process         *exec.Cmd
}

var client = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1024}}

func (c *cluster) bootstrap(roundTrip time.Duration) error {
	c.roundTrip = roundTrip
	addresses, err := freeAddresses(6)
	if err != nil {
		return err
	}
	peers := addresses[:3]
	if roundTrip > 0 {
		peers = addresses[3:]
	}
	id, err := exec.Command(c.program, "-new-cluster", "-peers", strings.Join(peers, ",")).Output()
	if err != nil {
		return fmt.Errorf("choosing the cluster's id: %w", err)
	}
	c.id = strings.TrimSpace(string(id))
	for i, address := range peers {
		m := &member{id: i + 1, listen: addresses[i], address: address}
		c.members = append(c.members, m)
		if err := c.command(m, "-init", "bootstrap", "-peers", strings.Join(peers, ",")).Run(); err != nil {
			return fmt.Errorf("initializing member %d: %w", m.id, err)
		}
		if err := c.start(m); err != nil {
			return err
		}
	}
	return nil
}

func freeAddresses(n int) (addresses []string, err error) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close()
		addresses = append(addresses, l.Addr().String())
	}
	return addresses, nil
}

func (c *cluster) command(m *member, args ...string) *exec.Cmd {
	cmd := exec.Command(c.program, append(args, "-cluster", c.id, "-id", fmt.Sprint(m.id), "-dir", c.dir)...)
	cmd.Stderr = os.Stderr
	return cmd
}

func (c *cluster) start(m *member) (err error) {
	if c.roundTrip > 0 {
		if m.proxy, err = proxy.At(m.address, m.listen, c.roundTrip); err != nil {
			return err
		}
	}
	cmd := c.command(m, "-listen", m.listen, "-address", m.address)
	if err := cmd.Start(); err != nil {
		return err
	}
	m.process = cmd
	return nil
}

// kill ends the process. One round trip later, its proxy refuses connections: no real refusal could arrive earlier.
func (c *cluster) kill(m *member) (wait func()) {
	process, p := m.process, m.proxy
	m.process, m.proxy = nil, nil
	if process != nil {
		_ = process.Process.Kill()
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if process != nil {
			_ = process.Wait()
		}
		if p != nil {
			time.Sleep(c.roundTrip)
			p.Close()
		}
	}()
	return func() { <-done }
}

func (c *cluster) close() {
	for _, m := range c.members {
		c.kill(m)()
	}
}

func (c *cluster) call(m *member, method, path, body string) (string, error) {
	request, err := http.NewRequestWithContext(c.ctx, method, "http://"+m.listen+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("member %d: %s: %s", m.id, response.Status, text)
	}
	return strings.TrimSuffix(string(text), "\n"), err
}

// write returns the previous value.
func (c *cluster) write(m *member, key, value string) (string, error) {
	return c.call(m, http.MethodPost, "/write", key+"="+value)
}

// awaitLeader returns the leader, once each member has served a write.
func (c *cluster) awaitLeader() (*member, error) {
	deadline := time.Now().Add(time.Minute)
	for _, m := range c.members {
		for {
			_, err := c.write(m, "probe", "1")
			if err == nil {
				break
			}
			if c.ctx.Err() != nil || time.Now().After(deadline) {
				return nil, err
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	status, err := c.call(c.members[0], http.MethodGet, "/status", "")
	if err != nil {
		return nil, err
	}
	var id int
	if _, err := fmt.Sscanf(status, "leader %d,", &id); err != nil || id == 0 {
		return nil, fmt.Errorf("the status %q names no leader", status)
	}
	return c.members[id-1], nil
}
