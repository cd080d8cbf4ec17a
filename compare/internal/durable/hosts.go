package durable

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// host runs a member of each group. Group numbers begin at 1.
type host interface {
	start(group uint64, counter counter) error
	// write returns nil when data is applied on this host.
	write(ctx context.Context, group uint64, data []byte) error
	// read does a linearizable read. It returns nil when this host has applied all earlier writes.
	read(ctx context.Context, group uint64) error
	// leader returns the id of the host that leads the group, or 0 if this host does not know it.
	leader(group uint64) uint64
	stop() error
}

type hostConfig struct {
	// Library is the name of a hostLibrary.
	Library   string
	ID        uint64
	Dir       string
	Addresses map[uint64]string
	Groups    int
	// Quiesce turns off the heartbeats of idle groups in dragonboat. Hosts of this library ignore
	// it: they always turn these heartbeats off if there are several groups.
	Quiesce bool
	// SnapshotBytes is replica.Config.SnapshotBytes. Dragonboat takes no snapshots.
	SnapshotBytes int64
	// Child is the id of the host that runs in a separate process, or 0.
	Child uint64
}

type hostLibrary struct {
	name string
	open func(hostConfig) (host, error)
	// The field most is the largest number of groups that a host can run.
	most int
}

var (
	ourHosts      = hostLibrary{Ours, openOurHost, math.MaxInt}
	dragonHosts   = hostLibrary{Dragonboat, openDragonHost, 1_000} // 4,096 groups take more than 22 GB
	hostLibraries = []hostLibrary{ourHosts, dragonHosts}
)

// oneGroup returns a library that starts hosts with a single group.
func (lib hostLibrary) oneGroup(cfg hostConfig) library {
	cfg.Groups = 1
	return library{lib.name, func(dir string, counters []*load.Counter) (cluster, error) {
		return lib.startHosts(dir, counters, cfg)
	}}
}

// hosts is a cluster of hosts with the same groups. Each value is written to the group that groupOf
// returns.
type hosts struct {
	library hostLibrary
	config  hostConfig // the fields that are the same for all hosts; hostConfig.of sets the others
	running map[uint64]host
	child   *child
	groups  []groupState
}

// groupState holds the last known leader of a group, and the number of writes to the group.
type groupState struct{ leader, writes atomic.Uint64 }

// askLeader is the number of writes to a group after which the clients ask again who leads it. If
// there is only one group, its leader does not change, so the clients never ask again.
const askLeader = 32

// startHosts starts one host in this process for each counter. If cfg.Child is not 0, it also starts
// the host with that id, in a child process. Then it waits until each group has a leader.
func (lib hostLibrary) startHosts(dir string, counters []*load.Counter, cfg hostConfig) (*hosts, error) {
	count := len(counters)
	if cfg.Child != 0 {
		count++
	}
	addresses, err := load.FreeAddresses(count)
	if err != nil {
		return nil, err
	}
	cfg.Library, cfg.Dir, cfg.Addresses = lib.name, dir, map[uint64]string{}
	for i, address := range addresses {
		cfg.Addresses[uint64(i+1)] = address
	}
	h := &hosts{library: lib, config: cfg, running: map[uint64]host{}, groups: make([]groupState, cfg.Groups+1)}
	if err := h.start(counters); err != nil {
		return nil, errors.Join(err, h.stop())
	}
	return h, nil
}

func (h *hosts) start(counters []*load.Counter) error {
	for i := range counters {
		if err := h.open(uint64(i + 1)); err != nil {
			return err
		}
	}
	var starting errgroup.Group
	if h.config.Child != 0 {
		starting.Go(func() (err error) {
			h.child, err = startChild(h.config.of(h.config.Child))
			return err
		})
	}
	for i, counter := range counters {
		starting.Go(func() error { return startGroups(h.running[uint64(i+1)], h.config.Groups, counter) })
	}
	if err := starting.Wait(); err != nil {
		return err
	}
	return h.waitLeaders(0)
}

func (h *hosts) open(id uint64) error {
	opened, err := h.library.open(h.config.of(id))
	if err != nil {
		return err
	}
	h.running[id] = opened
	return nil
}

func (c hostConfig) of(id uint64) hostConfig {
	c.ID, c.Dir = id, filepath.Join(c.Dir, fmt.Sprint(id))
	return c
}

// startingAtOnce is the number of groups of a host that are started at the same time.
const startingAtOnce = 64

func startGroups(h host, groups int, c *load.Counter) error {
	var counting sync.Mutex
	var starting errgroup.Group
	starting.SetLimit(startingAtOnce)
	for group := uint64(1); group <= uint64(groups); group++ {
		starting.Go(func() error {
			if groups == 1 {
				return h.start(group, c)
			}
			return h.start(group, &groupCounter{Counter: c, mu: &counting, group: group, groups: groups})
		})
	}
	return starting.Wait()
}

// groupOf returns the group to which a value is written. The value's first 8 bytes decide it.
func groupOf(data []byte, groups int) uint64 {
	return binary.BigEndian.Uint64(data)%uint64(groups) + 1
}

// groupCounter counts the values for one group. All groups of a host add to the same Counter.
type groupCounter struct {
	*load.Counter
	mu     *sync.Mutex // protects the Counter
	group  uint64
	groups int
}

// Add counts a value if it belongs to this group.
func (c *groupCounter) Add(data []byte) {
	if groupOf(data, c.groups) == c.group {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.Counter.Add(data)
	}
}

// waitLeaders waits until each group has a leader, and that leader is not the stopped host.
func (h *hosts) waitLeaders(stopped uint64) error {
	deadline := time.Now().Add(load.Patience)
	for group := uint64(1); group <= uint64(h.config.Groups); group++ {
		leader := h.leader(group, stopped)
		for ; leader == 0; leader = h.leader(group, stopped) {
			if time.Now().After(deadline) {
				return fmt.Errorf("group %d has no leader", group)
			}
			time.Sleep(5 * time.Millisecond)
		}
		h.groups[group].leader.Store(leader)
	}
	return nil
}

// leader asks the hosts in this process which host leads a group. It ignores answers that name the
// stopped host. If no host names another leader, it returns 0.
func (h *hosts) leader(group, stopped uint64) uint64 {
	for _, host := range h.running {
		if leader := host.leader(group); leader != 0 && leader != stopped {
			return leader
		}
	}
	return 0
}

func (h *hosts) write(ctx context.Context, data []byte) error {
	group := groupOf(data, h.config.Groups)
	state := &h.groups[group]
	if h.config.Groups > 1 && state.writes.Add(1)%askLeader == 0 {
		if leader := h.at(state.leader.Load()).leader(group); leader != 0 {
			state.leader.Store(leader)
		}
	}
	for {
		id := state.leader.Load()
		err := h.at(id).write(ctx, group, data)
		if !errors.Is(err, errDropped) {
			return err
		}
		if err := pause(ctx); err != nil {
			return err
		}
		state.leader.CompareAndSwap(id, id%members+1)
	}
}

// errDropped means that the host did not propose the write, because it knows no leader. The client
// must try another host. Waiting may not help: an idle group sends no heartbeats, so this host may
// never learn of a leader.
var errDropped = errors.New("the host knows no leader")

// The method at returns the host with this id, or host 1 if that host runs in another process.
func (h *hosts) at(id uint64) host {
	if host := h.running[id]; host != nil {
		return host
	}
	return h.running[1]
}

func (h *hosts) restart(counter *load.Counter) error {
	if err := h.stop(); err != nil {
		return err
	}
	return h.start([]*load.Counter{counter})
}

func (h *hosts) stop() error {
	var stopping errgroup.Group
	if h.child != nil {
		stopping.Go(h.child.kill)
	}
	for _, host := range h.running {
		stopping.Go(host.stop)
	}
	return stopping.Wait()
}

// led returns, for each host, the number of groups that it leads.
func (h *hosts) led() map[uint64]int {
	led := map[uint64]int{}
	for group := uint64(1); group <= uint64(h.config.Groups); group++ {
		led[h.leader(group, 0)]++
	}
	return led
}

// mostLed returns the share of groups that the busiest host leads. It shows how evenly the leaders
// are spread.
func (h *hosts) mostLed() measure.Figure {
	most := float64(slices.Max(slices.Collect(maps.Values(h.led()))))
	return measure.Figure{Name: "led by one host, at most", Unit: "%", Value: 100 * most / float64(h.config.Groups)}
}
