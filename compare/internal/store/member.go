package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/load"
)

// Server is the service of a child that runs a member of a store. Each method starts a member, waits
// until the cluster has a leader, and reports whether this member leads.
type Server struct{}

// Config describes a member.
type Config struct {
	// Index is the member's place in Peers, the addresses at which the members reach each other.
	Index int
	Peers []string
	// Client is the address for clients.
	Client string
	Dir    string
}

// servers are the processes of a cluster.
type servers struct {
	processes []*child.Process
	// leader is the URL at which the leader serves clients.
	leader string
}

// startServers starts a process for each member, and calls a method of Server in it.
func startServers(dir, method string) (s servers, err error) {
	defer func() {
		if err != nil {
			s.stop()
		}
	}()
	if dir, err = filepath.Abs(dir); err != nil {
		return s, err
	}
	addresses, err := load.FreeAddresses(2 * members)
	if err != nil {
		return s, err
	}
	for range members {
		p, err := child.Start(dir)
		if err != nil {
			return s, err
		}
		s.processes = append(s.processes, p)
	}
	ctx, cancel := context.WithTimeout(context.Background(), load.Patience)
	defer cancel()
	starting, ctx := errgroup.WithContext(ctx)
	var leads [members]bool
	for i, p := range s.processes {
		cfg := Config{Index: i, Peers: addresses[:members], Client: addresses[members+i], Dir: filepath.Join(dir, fmt.Sprint(i))}
		starting.Go(func() (err error) {
			leads[i], err = child.Call[bool](ctx, p, method, cfg)
			return err
		})
	}
	if err := starting.Wait(); err != nil {
		return s, err
	}
	leader := slices.Index(leads[:], true)
	if leader < 0 {
		return s, errors.New("no member leads")
	}
	s.leader = "http://" + addresses[members+leader]
	return s, nil
}

func (s servers) used(ctx context.Context) (child.Usage, error) {
	return child.Used(ctx, s.processes...)
}

func (s servers) stop() {
	for _, p := range s.processes {
		p.Stop()
	}
}
