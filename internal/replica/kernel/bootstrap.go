package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"slices"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
)

// This file says which members need a request before they begin a cluster. Package belonging
// decides the rest.

// needsRequest reports whether an empty directory may be a volume that is not mounted, for a group with these members.
func (c *Config) needsRequest(members map[uint64]string) bool {
	isRemote := func(address string) bool {
		host, _, err := net.SplitHostPort(address)
		return err != nil || !IsLoopback(host)
	}
	return slices.ContainsFunc(slices.AppendSeq(slices.Clone(c.Peers), maps.Values(members)), isRemote) && !disk.IsScratch(c.Dir)
}

// CheckFirstMember refuses a new member that could only begin a cluster, in a directory that is unfit for that.
// Other members may still find a cluster to join.
func (c *Config) CheckFirstMember(unfit string) error {
	isAlone := !c.Join && len(c.Members) <= 1 && !slices.ContainsFunc(c.Peers, func(peer string) bool { return peer != c.Address })
	if unfit == "" || !isAlone {
		return nil
	}
	if _, err := disk.ReadFile(disk.Of(c.Dir), datadir.IdentityPath(c.Dir)); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return c.unfitError(unfit)
}

func (c *Config) unfitError(unfit string) error {
	return fmt.Errorf("%w: Dir: cannot bootstrap a cluster in %s: %s", base.ErrConfig, c.Dir, unfit)
}

// CheckRequest returns why a request for a bootstrap is refused, or nil.
func (k *Kernel) CheckRequest(join bool) error {
	switch {
	case join:
		return base.ErrJoins
	case k.unfit != "":
		return k.cfg.unfitError(k.unfit)
	}
	return nil
}

// Bootstrap lets all present and later groups begin.
func (k *Kernel) Bootstrap() { k.Event((*engine.Engine).Bootstrap) }
