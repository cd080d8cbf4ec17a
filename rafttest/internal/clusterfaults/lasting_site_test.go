package clusterfaults

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// shape is a kind of installation. Without groups, its members are started with Open and Peers.
type shape struct {
	name            string
	servers, groups uint64
}

// site is an installation with a client for each member. The tests of lasting faults see it through the admin handlers.
type site struct {
	*rafttest.Network
	shape
	t        *testing.T
	ids      []uint64
	programs map[uint64]*program
	// answered counts the answered commands of each group.
	answered []atomic.Int64
}

// program is one run of a server's process.
type program struct {
	handler http.Handler
	members []*replica.Member[*tally, []byte, int64]
	// Apply, or the function of Snapshot, hangs until the program ends.
	applyHangs, snapshotHangs atomic.Bool
	miscounts                 atomic.Bool // the next command counts twice

	ctx     context.Context
	cancel  context.CancelFunc
	clients sync.WaitGroup
	target  interface {
		admin.Target
		io.Closer
	}
}

func (p *program) Close() error {
	p.cancel()
	defer p.clients.Wait()
	return p.target.Close()
}

// tally counts its commands.
type tally struct {
	program *program
	count   int64
}

func (m *tally) Apply([]byte) int64 {
	if m.program.applyHangs.Load() {
		<-m.program.ctx.Done()
	}
	if twice := m.program.miscounts.Swap(false); twice {
		m.count++
	}
	m.count++
	return m.count
}

func (m *tally) Snapshot() (func(io.Writer) error, error) {
	count := m.count
	return func(w io.Writer) error {
		if m.program.snapshotHangs.Load() {
			<-m.program.ctx.Done()
		}
		return json.NewEncoder(w).Encode(count)
	}, nil
}

func (m *tally) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(&m.count) }

func (m *tally) Digest() (func(replica.DigestWriter) error, error) {
	count := m.count
	return func(w replica.DigestWriter) error { return json.NewEncoder(w).Encode(count) }, nil
}

const (
	// A command is larger than a packet.
	commandBytes = 2000
	diskBytes    = 24 << 20
)

func newSite(t *testing.T, sh shape) *site {
	s := &site{shape: sh, t: t, programs: map[uint64]*program{}, answered: make([]atomic.Int64, max(1, sh.groups))}
	s.Network = rafttest.NewNetwork(t, int(sh.servers), func(cfg *replica.Config) {
		cfg.SnapshotBytes, cfg.Quiesce = 50*commandBytes, sh.groups > 0
		if sh.groups == 0 {
			rafttest.Peers(int(sh.servers))(cfg)
		}
	})
	for id := uint64(1); id <= sh.servers; id++ {
		s.ids = append(s.ids, id)
		s.Disk(id).Capacity = diskBytes
		s.start(id)
	}
	s.await("the cluster is well", time.Minute, s.isWell)
	return s
}

func (s *site) start(id uint64) {
	p := &program{}
	p.ctx, p.cancel = context.WithCancel(s.t.Context())
	require.NoError(s.t, s.Run(id, func(cfg replica.Config) (io.Closer, error) { return p, p.open(cfg, s.groups) }))
	p.handler, s.programs[id] = admin.Handler(p.target, admin.Options{Logger: slog.New(slog.DiscardHandler)}), p
	for group := range p.members {
		p.clients.Go(func() {
			for ; p.ctx.Err() == nil; _ = notify.Sleep(p.ctx, 300*time.Millisecond) {
				_ = s.do(p, group, commandBytes, 2*time.Second) // checkProgress says which calls must succeed
			}
		})
	}
}

func (p *program) open(cfg replica.Config, groups uint64) error {
	if groups == 0 {
		m, err := replica.Open(p.ctx, cfg, &tally{program: p})
		p.target, p.members = m, append(p.members, m)
		return err
	}
	host, err := replica.NewHost(cfg)
	p.target, p.members = host, make([]*replica.Member[*tally, []byte, int64], groups)
	for group := uint64(0); group < groups && err == nil; group++ {
		p.members[group], err = replica.Start(p.ctx, host, replica.Group{ID: group}, &tally{program: p})
	}
	return err
}

// do makes a command, and checks that no answered one is lost.
func (s *site) do(p *program, group, size int, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(p.ctx, limit)
	defer cancel()
	before := s.answered[group].Load()
	count, err := p.members[group].Do(ctx, make([]byte, size))
	if err != nil {
		return err
	}
	if s.answered[group].Add(1); count <= before {
		s.t.Errorf("group %d has %d commands, after %d were answered", group, count-1, before)
	}
	return nil
}

func (s *site) get(id uint64, route string) string {
	w := httptest.NewRecorder()
	s.programs[id].handler.ServeHTTP(w, httptest.NewRequestWithContext(s.t.Context(), http.MethodGet, "/raft/"+route, nil))
	return w.Body.String()
}

const yes = "ok\n"

func (s *site) status(id uint64) (status admin.Status) {
	require.NoError(s.t, json.Unmarshal([]byte(s.get(id, "status")), &status))
	return status
}

// isWell returns an error unless each server is ready, and says that all is well.
func (s *site) isWell() error {
	for _, id := range s.ids {
		status, ready := s.status(id), s.get(id, "ready")
		spare := len(s.ids) / 2
		if strings.Contains(status.Summary, "a leader is being elected") || strings.Contains(status.Summary, "no leader is known") {
			spare = 0
		}
		if status.Level != admin.OK || status.Spare != spare || len(status.Members) != len(s.ids) || ready != yes {
			return fmt.Errorf("server %d says %s: %s %q; its probe says %s", id, status.Level, status.Summary, status.Advice, ready)
		}
	}
	return nil
}

func (s *site) await(what string, limit time.Duration, check func() error) {
	s.t.Helper()
	require.NoError(s.t, poll(limit, check), "expected within %v: %s", limit, what)
}

// poll calls check until it succeeds, or the time is up.
func poll(limit time.Duration, check func() error) error {
	for end := time.Now().Add(limit); ; time.Sleep(500 * time.Millisecond) {
		if err := check(); err == nil || time.Now().After(end) {
			return err
		}
	}
}
