package moving

import (
	"context"
	"io"
	"strconv"

	"github.com/hashicorp/raft"

	"github.com/raft/raft/replica"
)

// machine runs an unchanged raft.FSM. Start it with replica.Open(ctx, cfg, &machine{fsm: fsm}).
type machine struct {
	fsm raft.FSM
	at  replica.Position
}

type member = replica.Member[*machine, []byte, any]

// The log begins anew. With this offset, the indexes that the FSM sees still grow.
const offset = 1 << 40

func (m *machine) At(p replica.Position) { m.at = p }

func (m *machine) Apply(command []byte) any {
	return m.fsm.Apply(&raft.Log{Index: offset + m.at.Index, Term: m.at.Term, Data: command})
}

func (m *machine) Restore(r io.Reader) error { return m.fsm.Restore(io.NopCloser(r)) }

func (m *machine) Snapshot() (func(io.Writer) error, error) {
	snapshot, err := m.fsm.Snapshot()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		defer snapshot.Release()
		return snapshot.Persist(sink{w})
	}, nil
}

// sink needs no Cancel: the error of Persist discards the snapshot.
type sink struct{ io.Writer }

func (sink) ID() string    { return "" }
func (sink) Cancel() error { return nil }
func (sink) Close() error  { return nil }

// get is a linearizable read, on any member, of a store that has its own lock.
func get(ctx context.Context, m *member, s *store, key string) (string, error) {
	if err := m.Read(ctx, func(*machine) {}); err != nil {
		return "", err
	}
	return s.get(key), nil
}

// nextNumber hands out a number that no other call gets. lead is a context of Member.Leading, and
// only one goroutine uses it. After an error, call Leading again.
func nextNumber(lead context.Context, m *member, s *store) (int, error) {
	n, _ := strconv.Atoi(s.get("number")) // Leading has applied all earlier commands
	_, err := m.Do(lead, []byte("number="+strconv.Itoa(n+1)))
	return n + 1, err
}

// move copies the state from the leader of the old cluster to the new cluster. scratch is a new FSM.
func move(ctx context.Context, leader *raft.Raft, m *member, scratch raft.FSM) error {
	if err := leader.Barrier(0).Error(); err != nil {
		return err
	}
	taken := leader.Snapshot()
	if err := taken.Error(); err != nil {
		return err
	}
	_, state, err := taken.Open()
	if err != nil {
		return err
	}
	defer state.Close()
	return m.Restore(ctx, state, &machine{fsm: scratch})
}
