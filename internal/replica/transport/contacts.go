package transport

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
)

// Contacts holds what a host knows of others, and decides where it connects, whom it accepts, and which connections
// end. It does no I/O, so the simulation runs it, too. Its methods may be called from several goroutines.
type Contacts struct {
	cfg     *Config
	network Network

	mu      sync.Mutex
	hosts   map[uint64]*contact // those with a known address
	founded map[uint64]string   // wire.Greeting.Founded
}

// Network carries out the decisions of Contacts. Its methods must not block.
type Network interface {
	// Now returns the time. Only differences count.
	Now() time.Time
	// Redial ends a connection, if there is one, because it may lead to the wrong host.
	Redial(wire.Route)
	// Retry ends the pause after a failed connection to a host.
	Retry(host uint64)
	// Probe asks the host at an address for its id, and passes on the result later.
	Probe(address string, result func(belonging.Identity))
	// Warn logs a warning that each new connection may cause again.
	Warn(text string, details ...any)
}

// NewContacts returns the Contacts of a host, and sets the functions Named and FoundedAt of cfg.Greeter.
func NewContacts(cfg *Config, network Network) *Contacts {
	cs := &Contacts{cfg: cfg, network: network, hosts: map[uint64]*contact{}, founded: map[uint64]string{}}
	cfg.Greeter.Named, cfg.Greeter.FoundedAt = cs.named, cs.foundedAt
	return cs
}

// contact returns the contact with a host, or nil if no address of it is known.
func (cs *Contacts) contact(id uint64) *contact {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.hosts[id]
}

// Knows reports whether an address of a host is known.
func (cs *Contacts) Knows(id uint64) bool { return cs.contact(id) != nil }

// Contact describes the connections to a host.
func (cs *Contacts) Contact(id uint64) belonging.Contact {
	if c := cs.contact(id); c != nil {
		return c.describe()
	}
	return belonging.Contact{}
}

func (cs *Contacts) named(id uint64) (all []string) {
	if c := cs.contact(id); c != nil {
		c.change(func(a *Addresses) { all = a.Named() })
	}
	return all
}

// Founded stores the address at which a host has founded a group alone.
func (cs *Contacts) Founded(id uint64, address string) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.founded[id] = address
}

func (cs *Contacts) foundedAt(id uint64) string {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return cs.founded[id]
}

// Reach stores addresses from a Config or a log: see Addresses.Name.
func (cs *Contacts) Reach(named map[uint64]string, current bool) {
	for _, id := range slices.Sorted(maps.Keys(named)) {
		cs.locate(id, func(a *Addresses) bool { return a.Name(named[id], current) })
	}
}

// locate changes the addresses of a host. `change` reports whether it has added one.
func (cs *Contacts) locate(id uint64, change func(*Addresses) bool) {
	if id == cs.cfg.Greeter.Self.ID {
		return
	}
	cs.mu.Lock()
	c := cs.hosts[id]
	if c == nil {
		c = &contact{id: id, cfg: cs.cfg, network: cs.network}
		cs.hosts[id] = c
	}
	c.use.located = true
	changed := false
	c.change(func(a *Addresses) { changed = change(a) })
	cs.mu.Unlock()
	// Without a directory id, only the address shows that a connection leads to the right host.
	if changed && cs.cfg.Greeter.DirOf(id) == "" {
		for l := range wire.Lanes {
			cs.network.Redial(wire.Route{Host: id, Lane: l})
		}
		cs.network.Retry(id)
	}
}

// Reconsider is called when directory ids were stored, with the greetings of the open connections from other hosts.
// It ends connections that lead to other directories, and now believes the greetings from these directories.
func (cs *Contacts) Reconsider(open []*wire.Greeting) {
	cs.mu.Lock()
	ids := slices.Sorted(maps.Keys(cs.hosts))
	cs.mu.Unlock()
	for _, id := range ids {
		if c := cs.contact(id); c != nil {
			for l := range wire.Lanes {
				c.verify(wire.Route{Host: id, Lane: l})
			}
		}
	}
	for _, g := range open {
		_ = cs.cfg.Greeter.CheckAdmitted(g) // the greeter tells the host, which then ends
		if g.Lane == wire.LaneControl {     // a connection of another lane may be left over from an earlier address
			cs.announce(g)
		}
	}
}

// Answer accepts or refuses a greeting. askBack returns the answer to a greeting with wire.PurposeIdentify, or nil.
// Call `sent` when the other host has got the answer, or cannot get it.
func (cs *Contacts) Answer(g *wire.Greeting, askBack func(address string) *wire.Answer) (a wire.Answer, sent func()) {
	greeter := cs.cfg.Greeter
	a, mistaken := greeter.Answer(g)
	sent = func() {}
	if g.Purpose == wire.PurposeIdentify && a.Refused == "" {
		return a, sent
	}
	if c := cs.contact(g.From); c != nil {
		c.amend(g, &a, greeter.DirOf(g.From) == g.DirID)
	}
	if greeter.MustAskBack(g) {
		if reply := askBack(g.Address); reply != nil {
			sent = func() { _ = greeter.CheckAnswer(g.From, reply, g.Address) } // the greeter tells the host, which then ends
		}
	}
	if a.Refused != "" {
		cs.refused(g, &a, mistaken)
	}
	return a, sent
}

// refused is called with the results of Greeter.Answer when this host refuses a connection.
func (cs *Contacts) refused(g *wire.Greeting, a *wire.Answer, mistaken error) {
	text, why := "refusing a connection", a.Refused
	if a.Recovered || a.BothRecovered {
		cs.cfg.Events.MetAfterRecovery(g.From, true)
		why = fmt.Sprintf("Recover was run on this member, and removed member %d from its cluster", g.From)
	}
	if mistaken != nil {
		cs.cfg.Events.Mistaken(mistaken)
		text = "another cluster has a member with this id and address. If this member has lost its disk, or Recover was run on it, " +
			"two clusters may be accepting commands (split brain): stop one of them"
	}
	if cs.cfg.Greeter.ForPredecessor(g) {
		cs.cfg.Logger.Debug("refusing a connection for a former member at this address", "peer", g.From, "former", g.To)
		return
	}
	cs.network.Warn(text, "peer", g.From, "address", g.Address, "why", why)
}

// Accepted is called when another host has connected to send frames. This host uses the address in the greeting if it
// has no other, or if the greeting has the stored directory id. Call the result when the connection has ended.
func (cs *Contacts) Accepted(g *wire.Greeting) (ended func()) {
	if own := cs.cfg.Greeter.Settings; g.Settings != nil && *g.Settings != own {
		cs.network.Warn("another member has different Tick or Quiesce settings: these settings must be the same on all "+
			"members, or needless elections occur",
			"peer", g.From, "address", g.Address, "tick", own.Tick, "peer_tick", g.Settings.Tick, "quiesce", own.Quiesce, "peer_quiesce", g.Settings.Quiesce)
	}
	if cs.cfg.Usable(g.Address) {
		cs.locate(g.From, func(a *Addresses) bool { return a.Claim(g.Address) })
	}
	cs.announce(g)
	cs.cfg.Events.Connected(cs.cfg.Greeter.Sender(g))
	cs.network.Retry(g.From) // it is up
	if c := cs.contact(g.From); c != nil {
		return c.called()
	}
	return func() {}
}

func (cs *Contacts) announce(g *wire.Greeting) {
	believed := cs.cfg.Greeter.DirOf(g.From) == g.DirID && cs.cfg.Usable(g.Address) && cs.cfg.Dialable(g.Address)
	if c := cs.contact(g.From); c != nil && believed {
		c.announce(g)
	}
}
