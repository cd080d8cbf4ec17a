package host

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/raft/raft/internal/replica/base"
)

// replacedTogether limits how many groups get their new members at the same time.
const replacedTogether = 64

// Replace implements replica.Host.Replace.
func (h *Host) Replace(ctx context.Context, former, id uint64, address string, how ChangeOptions) error {
	members, stopped, err := h.toChange()
	if err != nil {
		return err
	}
	newID := h.sharedID(ctx, former, id, address)
	var running sync.WaitGroup
	failures := make([]error, len(members))
	free := make(chan struct{}, replacedTogether)
	for i, m := range members {
		free <- struct{}{}
		running.Go(func() {
			defer func() { <-free }()
			if err := m.replaceIfMember(ctx, former, newID, address, how); err != nil {
				failures[i] = fmt.Errorf("group %d: %w", m.group.ID(), err)
			}
		})
	}
	running.Wait()
	failures = append(slices.DeleteFunc(failures, func(err error) bool { return err == nil }), stopped...)
	if len(failures) > 0 {
		return fmt.Errorf("replica: host %d was not replaced in %d of %d groups: %w",
			former, len(failures), len(members)+len(stopped), failures[0])
	}
	return nil
}

// toChange returns the members that run on this host. For each other group that may still count on
// this host, `stopped` has an error that says why the group does not run.
func (h *Host) toChange() (members []*Member, stopped []error, err error) {
	groups := h.Groups()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return nil, nil, base.ErrClosed
	}
	for _, id := range groups {
		if m, why := h.groups[id], h.endings[id]; m != nil {
			members = append(members, m)
		} else if !errors.Is(why, base.ErrRemoved) {
			stopped = append(stopped, fmt.Errorf("group %d does not run on this host (%s); start the group, or call "+
				"Remove if the group is no longer needed", id, whyStopped(why).Text))
		}
	}
	return members, stopped, nil
}

// replaceIfMember adds a member in place of member `former`. It does nothing if `former` is not in the
// group.
func (m *Member) replaceIfMember(ctx context.Context, former uint64, newID func() (uint64, error), address string, how ChangeOptions) error {
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	if !m.has(former) {
		if v, _ := m.now(); v.Members.Removed[former] != "" {
			return m.settle(ctx, how.Force) // an earlier call may have given up before that
		}
		return nil
	}
	if err := m.requireFit(address); err != nil {
		return err
	}
	id, err := newID()
	if err != nil {
		return err
	}
	return m.add(ctx, id, address, former, how)
}
