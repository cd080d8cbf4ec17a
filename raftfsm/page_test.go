package raftfsm

import (
	"context"
	"strconv"

	"github.com/raft/raft/replica"
)

func open(ctx context.Context, cfg replica.Config, s *store) (*Member, error) {
	return replica.Open(ctx, cfg, New(s))
}

func set(ctx context.Context, m *Member, key, value string) (any, error) {
	return m.Do(ctx, NewCommand([]byte(key+"="+value)))
}

// get is a linearizable read, on any member, of a store that has its own lock.
func get(ctx context.Context, m *Member, s *store, key string) (string, error) {
	if err := m.Read(ctx, func(*Machine) {}); err != nil {
		return "", err
	}
	return s.get(key), nil
}

// join handles the request of a new server, which sends its Status.ID and its address. It can be repeated.
func join(ctx context.Context, m *Member, id uint64, address string) error {
	if err := m.Read(ctx, func(*Machine) {}); err != nil { // brings Status up to date
		return err
	}
	var former uint64
	for _, known := range m.Status().Members {
		if known.Address != address || known.ID == id {
			continue
		}
		if known.Voter || known.NonVoter { // the server has lost its disk
			former = known.ID
		} else if err := m.Remove(ctx, known.ID); err != nil { // it lost its disk while it was being added
			return err
		}
	}
	if former != 0 {
		return m.Replace(ctx, former, id, address)
	}
	return m.Add(ctx, id, address)
}

// nextNumber hands out a number that no other call gets, until a restore or a recovery. lead is a
// context of Member.Leading, and only one goroutine uses it. After an error, call Leading again.
func nextNumber(lead context.Context, m *Member, s *store) (int, error) {
	n, _ := strconv.Atoi(s.get("number")) // Leading has applied all earlier commands
	_, err := m.Do(lead, NewCommand([]byte("number="+strconv.Itoa(n+1))))
	return n + 1, err
}
