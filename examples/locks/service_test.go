package main

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// cluster is three services on a network in memory.
type cluster struct {
	*rafttest.Cluster[*Locks, Command, uint64]
	t      *testing.T
	routes map[uint64]http.Handler
}

func quiet(cfg *replica.Config) { cfg.Logger = slog.New(slog.DiscardHandler) }

func thisVersion(cfg *replica.Config) { cfg.Version = version }

func newCluster(t *testing.T) cluster {
	c := cluster{rafttest.NewCluster(t, 3, func(string) *Locks { return NewLocks() }, quiet, thisVersion), t, map[uint64]http.Handler{}}
	for id := range uint64(3) {
		c.serve(id + 1)
	}
	return c
}

// serve runs the service on a member that has just started.
func (c cluster) serve(id uint64) {
	s := service{c.Member(id)}
	c.routes[id] = s.routes(admin.Options{Authorize: new(gate).admit})
	go s.keepTime(c.t.Context())
}

// ask sends a request such as "GET /raft/backup" to a member.
func (c cluster) ask(id uint64, request, key string, body io.Reader) (status int, answer string) {
	method, target, _ := strings.Cut(request, " ")
	r, w := httptest.NewRequestWithContext(c.t.Context(), method, "http://localhost"+target, body), httptest.NewRecorder()
	r.Header.Set("Idempotency-Key", key)
	c.routes[id].ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

// token sends a request that must succeed.
func (c cluster) token(id uint64, request, key string) uint64 {
	status, answer := c.ask(id, request, key, nil)
	assert.Equal(c.t, http.StatusOK, status, answer)
	token, _ := strconv.ParseUint(strings.TrimSpace(answer), 10, 64)
	return token
}

func TestLeaseExpiresUnderTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		leader := c.Leader()
		first, start := c.token(leader, "POST /locks/a/acquire?ttl=5s", ""), time.Now()
		time.Sleep(time.Second)
		c.CutOff(leader)
		other := 1 + leader%3
		status, _ := c.ask(other, "POST /locks/a/acquire?wait=2s", "", nil)
		assert.Equal(t, http.StatusConflict, status)
		assert.Greater(t, c.token(other, "POST /locks/a/acquire?wait=1m", ""), first)
		assert.WithinRange(t, time.Now(), start.Add(5*time.Second), start.Add(7*time.Second), "the election comes on top")
		status, _ = c.ask(leader, "GET /locks/a", "", nil)
		assert.Equal(t, http.StatusServiceUnavailable, status)
	})
}

func TestRetriesTakeEffectOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		first, start := c.token(1, "POST /locks/a/acquire?ttl=1h", "first"), time.Now()
		assert.Equal(t, first, c.token(2, "POST /locks/a/acquire?ttl=1h", "first"))
		tokens := make(chan uint64)
		for id := range uint64(3) { // one request waits on all members
			go func() { tokens <- c.token(id+1, "POST /locks/a/acquire?ttl=1h&wait=1m", "second") }()
		}
		time.Sleep(time.Second)
		release := "POST /locks/a/release?token=" + strconv.FormatUint(first, 10)
		leader := c.Leader()
		c.CutOff(1 + leader%3) // this member never sees the lock free
		c.token(leader, release, "first")
		second := <-tokens
		c.Heal()
		assert.Greater(t, second, first)
		assert.Equal(t, []uint64{second, second}, []uint64{<-tokens, <-tokens})
		assert.Less(t, time.Since(start), 10*time.Second)
		c.token(1, release, "first")
		assert.Equal(t, second, c.token(2, "GET /locks/a", ""))
	})
}

func TestTokensGrowAfterARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newCluster(t)
		time.Sleep(10 * time.Second) // so that its log is longer than that of a new cluster
		held := old.token(1, "POST /locks/a/acquire?ttl=1h", "")
		_, backup := old.ask(2, "GET /raft/backup", "", nil)
		last := old.token(3, "POST /locks/b/acquire?ttl=1h", "")
		for _, c := range []cluster{old, newCluster(t)} {
			time.Sleep(time.Second)
			status, answer := c.ask(1, "POST /raft/restore", "", strings.NewReader(backup[:len(backup)-1]))
			require.Equal(t, http.StatusConflict, status, answer)
			status, answer = c.ask(1, "POST /raft/restore", "", strings.NewReader(backup))
			require.Equal(t, http.StatusOK, status, answer)
			assert.Equal(t, held, c.token(2, "GET /locks/a", ""))
			assert.Greater(t, c.token(3, "POST /locks/b/acquire?ttl=1s", ""), last)
			last = c.token(3, "POST /locks/b/acquire?wait=2s", "") // the clock still runs
		}
	})
}

func TestTokensGrowAfterARecovery(t *testing.T) {
	for name, asked := range map[string]uint64{"on the survivor": 1, "on a new member": 4} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				held := c.token(1, "POST /locks/a/acquire?ttl=1h", "")
				assert.Less(t, held, uint64(100), "an ordinary start skips nothing")
				c.Crash(1)
				time.Sleep(time.Minute)
				last := c.token(2, "POST /locks/b/acquire?ttl=1h", "")
				c.Wipe(2)
				c.Wipe(3)
				_, err := replica.Recover(c.Dir(1))
				require.NoError(t, err)
				for _, id := range []uint64{1, 4} {
					c.Start(id)
					c.serve(id)
				}
				go func() { assert.NoError(t, c.Member(1).Add(t.Context(), 4, c.Address(4), replica.NonVoter)) }()
				assert.Greater(t, c.token(asked, "POST /locks/b/acquire?ttl=1s", ""), last)
				assert.Equal(t, held, c.token(4, "GET /locks/a", ""))
				c.token(asked, "POST /locks/b/acquire?wait=2s", "") // the clock still runs
			})
		})
	}
}

func TestLateAttemptTakesNoLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		time.Sleep(2 * time.Second)
		m := c.Member(1)
		request := Command{Op: "acquire", ID: "x", Name: "a", TTL: time.Second}
		before := m.Seen()
		_, err := service{m}.attempt(t.Context(), request)
		require.NoError(t, err)
		for logged, err := range m.Commands(t.Context(), before) {
			require.NoError(t, err)
			if request = logged.Command; request.ID == "x" {
				break
			}
		}
		for _, command := range []Command{elapse(1), elapse(time.Hour), request} { // the answer expires, and a copy arrives
			token, err := m.Do(t.Context(), command)
			require.NoError(t, err)
			assert.Zero(t, token)
		}
	})
}

func TestBadRequestsAreRefused(t *testing.T) {
	for _, target := range []string{
		"a/tick", "a/skip?token=1", "%ff/acquire", strings.Repeat("a", 1001) + "/acquire",
		"a/acquire?ttl=0s", "a/acquire?ttl=10", "a/acquire?wait=2h", "a/acquire?wait=-1s", "a/renew?token=x",
	} {
		w := httptest.NewRecorder()
		service{}.routes(admin.Options{}).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/locks/"+target, nil))
		assert.Equal(t, http.StatusBadRequest, w.Code, target)
	}
}
