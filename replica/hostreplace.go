package replica

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
)

// replacedTogether limits how many groups get their new members at the same time.
const replacedTogether = 64

// Replace replaces a host by another one in all groups that run here, as Member.Replace does in one
// group. The groups must run on the new host. The former host may be down.
//
// If Replace fails in some groups, it still goes on with the others, and the error says how many
// failed. After an error, call Replace again. It skips groups in which the former host has no member.
func (h *Host) Replace(ctx context.Context, former, id uint64, address string, options ...ChangeOption) error {
	h.host.mu.Lock()
	members := slices.Collect(maps.Values(h.host.groups))
	h.host.mu.Unlock()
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
	failures = slices.DeleteFunc(failures, func(err error) bool { return err == nil })
	if len(failures) > 0 {
		return fmt.Errorf("replica: host %d was not replaced in %d of %d groups: %w",
			former, len(failures), len(members), failures[0])
	}
	return nil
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
