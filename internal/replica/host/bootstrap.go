package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/sys/notify"
)

// This file says which members need a request before they begin a cluster, and takes that request. Package belonging
// decides the rest.

// needsRequest reports whether an empty directory may be a volume that is not mounted, for a group with these members.
func (c *Config) needsRequest(members map[uint64]string) bool {
	isRemote := func(address string) bool {
		host, _, err := net.SplitHostPort(address)
		return err != nil || !isLoopback(host)
	}
	return slices.ContainsFunc(slices.AppendSeq(slices.Clone(c.Peers), maps.Values(members)), isRemote) && !disk.IsScratch(c.Dir)
}

// hasHeldGroup reports whether a member has ever taken part in a group on this host. Call it before any group runs.
func (p *Placement) hasHeldGroup() bool {
	if slices.ContainsFunc(p.log.Groups(), func(id uint64) bool { return !IsPage(id) }) {
		return true
	}
	for _, row := range p.removed.all {
		for group := row[0]; group <= row[1]; group++ {
			if t, traced := p.removed.traces[group]; !traced || len(t.Stays) > 0 {
				return true
			}
		}
	}
	return false
}

// checkFirstMember refuses a new member that could only begin a cluster, in a directory that is unfit for that.
// Other members may still find a cluster to join.
func (c *Config) checkFirstMember(unfit string) error {
	isAlone := !c.Join && len(c.Members) <= 1 && !slices.ContainsFunc(c.Peers, func(peer string) bool { return peer != c.Address })
	if unfit == "" || !isAlone {
		return nil
	}
	if _, err := disk.ReadFile(disk.Of(c.Dir), identityPath(c.Dir)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return c.unfitError(unfit)
}

func (c *Config) unfitError(unfit string) error {
	return fmt.Errorf("%w: Dir: cannot bootstrap a cluster in %s: %s", base.ErrConfig, c.Dir, unfit)
}

// checkRequest returns why a request for a bootstrap is refused, or nil.
func (k *Kernel) checkRequest(join bool) error {
	switch {
	case join:
		return base.ErrJoins
	case k.unfit != "":
		return k.cfg.unfitError(k.unfit)
	}
	return nil
}

// Bootstrap lets all present and later groups begin.
func (k *Kernel) Bootstrap() { k.event((*engine.Engine).Bootstrap) }

// Bootstrap implements replica.Host.Bootstrap.
func (h *Host) Bootstrap(ctx context.Context) error {
	if h.ctx.Err() != nil {
		return base.ErrClosed
	}
	if err := cmp.Or(h.checkRequest(h.cfg.Join), ctx.Err()); err != nil {
		return err
	}
	h.Kernel.Bootstrap()
	return nil
}

// Bootstrap implements replica.Member.Bootstrap.
func (m *Member) Bootstrap(ctx context.Context) error {
	if notify.IsClosed(m.ended) {
		return m.err
	}
	if err := cmp.Or(m.host.checkRequest(m.joins), ctx.Err()); err != nil {
		return err
	}
	if posted := m.worker.Event(func(*engine.Engine) { m.group.Bootstrap() }); !posted {
		return base.ErrClosed
	}
	return nil
}
