package databases

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/proxy"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/testing/ports"
)

const (
	siteCount = 3
	// patience limits the start of a cluster, and the time by which a measurement may be late.
	patience = 2 * time.Minute
)

// cluster controls the sites, with all systems. Only one system has work at a time.
type cluster struct {
	Options
	distance   time.Duration
	data       string // the temporary directory
	password   string // keeps other users of the computer out of PostgreSQL
	ports      ports.Set
	sites      []*child.Process
	otherSites []*child.Process // those of Options.Beside
	cleanups   []func()
}

func (c *cluster) onStop(f func()) { c.cleanups = append(c.cleanups, f) }

// stop undoes start, also if that has failed.
func (c *cluster) stop() {
	for _, f := range slices.Backward(c.cleanups) {
		f()
	}
	c.ports.Close()
}

func (c *cluster) start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c.password = rand.Text()
	if c.data, err = os.MkdirTemp(c.Dir, "compare-"); err != nil {
		return err
	}
	c.onStop(func() { _ = os.RemoveAll(c.data) })
	primary, err := c.startPostgres(ctx)
	if err != nil {
		return err
	}
	c.sites, err = c.startSites(ctx, primary, child.Start)
	if err != nil || c.Beside == "" {
		return err
	}
	c.otherSites, err = c.startSites(ctx, primary, func(dir string) (*child.Process, error) { return child.StartProgram(c.Beside, dir) })
	return err
}

// startSites returns when the first site leads.
func (c *cluster) startSites(ctx context.Context, primary place, start func(dir string) (*child.Process, error)) (sites []*child.Process, _ error) {
	dir, err := os.MkdirTemp(c.data, "sites-")
	if err != nil {
		return nil, err
	}
	listen, members := map[uint64]string{}, map[uint64]string{}
	for id := uint64(1); id <= siteCount; id++ {
		p, err := c.newPlace()
		if err != nil {
			return nil, err
		}
		listen[id], members[id] = p.near, p.far
	}
	for id := uint64(1); id <= siteCount; id++ {
		site, err := start(dir)
		if err != nil {
			return nil, err
		}
		c.onStop(site.Stop)
		sites = append(sites, site)
		cfg := SiteConfig{ID: id, Listen: listen[id], Members: members, Primary: primary.far, Password: c.password}
		if id == 1 {
			cfg.Primary = primary.near
		}
		if err := call(ctx, site, "Open", cfg); err != nil {
			return nil, err
		}
	}
	return sites, await(ctx, func() error { return call(ctx, sites[0], "CheckRoles", true) })
}

// place has the loopback addresses of a server. It listens at near, and other sites reach it at far.
type place struct{ near, far string }

func (c *cluster) newPlace() (place, error) {
	addresses, err := c.ports.Addresses(1)
	if err != nil {
		return place{}, err
	}
	near := addresses[0]
	if c.distance == 0 {
		return place{near: near, far: near}, nil
	}
	p, err := proxy.New(near, c.distance)
	if err != nil {
		return place{}, err
	}
	c.onStop(p.Close)
	return place{near: near, far: p.Address()}, nil
}

// call calls a method of Site that has no result.
func call(ctx context.Context, site *child.Process, method string, argument any) error {
	_, err := child.Call[bool](ctx, site, "Site."+method, argument)
	return err
}

// await repeats f until it succeeds, or ctx ends.
func await(ctx context.Context, f func() error) error {
	for {
		err := f()
		if err == nil {
			return nil
		}
		if notify.Sleep(ctx, 50*time.Millisecond) != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
}
