package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"sync"

	"github.com/raft/raft/replica"
)

type member = replica.Member[Counters, Add, int]

// shards are the groups on this host. members[n-1] is the member of group n. If that group could not
// be started, failed[n-1] says why.
type shards struct {
	host    *replica.Host
	members []*member
	failed  []error
	// ended receives a value when all groups on this host have ended: an error, or nil if all have
	// moved to other hosts.
	ended chan error
}

// open starts all groups on this host. The number of groups must never change, because it decides
// which group holds a counter. If a group cannot be started, for example because the disk has
// damaged its data, the other groups still serve clients.
func open(ctx context.Context, cfg replica.Config, groups int) (*shards, error) {
	host, err := replica.NewHost(cfg)
	if err != nil {
		return nil, err
	}
	s := &shards{host: host, members: make([]*member, groups), failed: make([]error, groups), ended: make(chan error, 1)}
	for i := range s.members {
		s.members[i], s.failed[i] = replica.Start(ctx, host, replica.Group{ID: uint64(i + 1)}, Counters{})
	}
	go s.watch()
	return s, nil
}

// watch waits until all groups on this host have ended. If a group has removed this host, watch
// deletes the group's data.
func (s *shards) watch() {
	var running sync.WaitGroup
	errs := make([]error, len(s.members))
	for i, m := range s.members {
		running.Go(func() {
			group, err := uint64(i+1), s.failed[i]
			if err == nil {
				<-m.Done()
				err = m.Err()
			}
			if errors.Is(err, replica.ErrRemoved) {
				err = s.host.Remove(group)
			}
			if err != nil {
				errs[i] = fmt.Errorf("group %d: %w", group, err)
			}
		})
	}
	running.Wait()
	s.ended <- cmp.Or(errs...) // the first error
}

// add changes a counter, and returns its new value.
func (s *shards) add(ctx context.Context, a Add) (int, error) {
	i := groupOf(a.Key, len(s.members))
	if s.failed[i] != nil {
		return 0, s.failed[i]
	}
	return s.members[i].Do(ctx, a)
}

// read calls f with the counters of members[i].
func (s *shards) read(ctx context.Context, i int, f func(Counters)) error {
	if s.failed[i] != nil {
		return s.failed[i]
	}
	return s.members[i].Read(ctx, f)
}

func groupOf(key string, groups int) int {
	h := fnv.New32a()
	_, _ = h.Write([]byte(key)) // never returns an error
	return int(h.Sum32() % uint32(groups))
}

// all returns all counters. It reads each group on its own: see the package comment.
func (s *shards) all(ctx context.Context) (Counters, error) {
	var reading sync.WaitGroup
	parts, errs := make([]Counters, len(s.members)), make([]error, len(s.members))
	for i := range s.members {
		reading.Go(func() { errs[i] = s.read(ctx, i, func(c Counters) { parts[i] = maps.Clone(c) }) })
	}
	reading.Wait()
	all := Counters{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all, cmp.Or(errs...) // the first error
}
