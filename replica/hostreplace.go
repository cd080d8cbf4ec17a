package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// replacedTogether limits how many groups get their new members at the same time.
const replacedTogether = 64

// Replace replaces a host by another one in all groups of this host, as Member.Replace does in one
// group. The groups must run here and on the new host. The former host may be down.
//
// If Replace fails in some groups, it still goes on with the others, and the error says how many
// failed. A group that has data here but does not run counts as failed, unless its member has ended
// with ErrRemoved. After an error, call Replace again. It skips groups in which the former host has
// no member.
func (h *Host) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	members, stopped, err := h.toChange()
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	failures := make([]error, len(members))
	free := make(chan struct{}, replacedTogether)
	for i, m := range members {
		free <- struct{}{}
		running.Go(func() {
			defer func() { <-free }()
			if err := m.replace(ctx, former, id, address, options); err != nil {
				failures[i] = fmt.Errorf("group %d: %w", m.group.id, err)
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
func (h *Host) toChange() (members []*member, stopped []error, err error) {
	groups, host := h.Groups(), h.host
	host.mu.Lock()
	defer host.mu.Unlock()
	if host.closing {
		return nil, nil, ErrClosed
	}
	for _, id := range groups {
		if m, why := host.groups[id], host.endings[id]; m != nil {
			members = append(members, m)
		} else if !errors.Is(why, ErrRemoved) {
			stopped = append(stopped, fmt.Errorf("group %d does not run on this host (%s); start it, or remove its data", id, whyStopped(why)))
		}
	}
	return members, stopped, nil
}

// replace adds member `id` in place of member `former`. It does nothing if `former` is not in the
// group.
func (m *member) replace(ctx context.Context, former, id uint64, address string, options []ChangeOption) error {
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	if !m.has(former) {
		return nil
	}
	return m.add(ctx, id, address, former, options)
}

// catchUp waits until this member has applied all earlier changes of the members.
func (m *member) catchUp(ctx context.Context) error {
	read := &call{kind: callRead, done: make(chan struct{}, 1)}
	if err := m.do(ctx, read); err != nil {
		return err
	}
	if read.err != nil {
		return read.err
	}
	// The read has ended, but m.view may still lack the latest change. The worker updates m.view
	// before it handles the next event, so post an event and wait for it.
	updated := make(chan struct{})
	m.worker.event(func(*engine) { close(updated) })
	select {
	case <-updated:
		return nil
	case <-m.ended:
		return m.err
	}
}
