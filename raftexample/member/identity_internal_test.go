package member

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/must"
	"github.com/raft/raft/raftexample/raftnode"
)

// A single changed bit must not turn a removed member into a valid one, or one member into another.
func TestIdentityFileDamaged(t *testing.T) {
	dir := t.TempDir()
	me := identity{Format: identityFormat, ID: 3, Cluster: "c", Joined: true, Removed: true}
	require.NoError(t, me.write(dir))
	require.ErrorIs(t, must.Fail(claim(dir, 3, "c", false)), raftnode.ErrRemoved)
	path := filepath.Join(dir, identityFile)
	whole := must.Do(os.ReadFile(path))
	for bit := range 8 * len(whole) {
		damaged := append([]byte(nil), whole...)
		damaged[bit/8] ^= 1 << (bit % 8)
		require.NoError(t, os.WriteFile(path, damaged, 0o600))
		require.Error(t, must.Fail(claim(dir, 3, "c", false)), "bit %d: %s", bit, damaged)
	}
	for size := range whole {
		require.NoError(t, os.WriteFile(path, whole[:size], 0o600))
		require.Error(t, must.Fail(claim(dir, 3, "c", false)), "%d bytes", size)
	}
}

func TestIdentityFileOfOldVersion(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, identityFile)
	for _, tt := range []struct {
		name, file string
		want       identity
		says       string // the expected error; empty if the file is valid
	}{
		{"without a checksum", `{"format":1,"id":3,"cluster":"c","joined":true,"removed":false,"stored":false}` + "\n",
			identity{Format: 1, ID: 3, Cluster: "c", Joined: true}, ""},
		{"with an unknown field", `{"format":1,"id":3,"cluster":"c","joined":true,"semoved":true,"stored":false}` + "\n",
			identity{}, "corrupt"},
		{"with extra data", `{"format":1,"id":3,"cluster":"c"} {}` + "\n", identity{}, "corrupt"},
		{"of a later version", `{"format":2,"id":3,"cluster":"c","region":"x"}` + "\n", identity{}, "format 2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			require.NoError(t, os.WriteFile(path, []byte(tt.file), 0o600))
			me, err := claim(dir, 3, "c", false)
			if tt.says != "" {
				require.ErrorContains(t, err, tt.says)
				return
			}
			require.NoError(t, err)
			require.NotEmpty(t, me.Life, "the upgrade draws a random number for the directory")
			me.Life = ""
			require.Equal(t, tt.want, me)
		})
	}
}

// A request handler may still run after its member has stopped. By then, another member may use the
// data directory, so the handler must not write there.
func TestIdentityFileAfterShutdown(t *testing.T) {
	dir := t.TempDir()
	me := must.Do(claim(dir, 3, "c", false))
	r := &record{dir: dir, me: me}
	require.NoError(t, r.note(1, "one"))
	r.close()
	require.NoError(t, os.RemoveAll(dir))
	require.ErrorIs(t, r.note(2, "two"), errRecordClosed)
	require.ErrorIs(t, r.learn(map[uint64]string{2: "two"}, nil), errRecordClosed)
	require.NoDirExists(t, dir)
}

// listenAt opens a listener for peers.
func listenAt(addr string) (listener net.Listener, url string) {
	listener = must.Do(net.Listen("tcp", addr))
	return listener, "http://" + listener.Addr().String()
}

// When other members have joined, the first member of a cluster must introduce itself to them.
func TestIdentityOfFirstMemberIsKnown(t *testing.T) {
	one, oneURL := listenAt(ports.Reserve(t))
	two, twoURL := listenAt("127.0.0.1:0")
	both := []api.Member{{ID: 1, URL: oneURL}, {ID: 2, URL: twoURL}}
	first := Config{ID: 1, Dir: t.TempDir() + "/1", ClientAddr: "127.0.0.1:0", PeerListener: one, Cluster: both[:1]}
	m := must.Do(Start(t.Context(), first))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must.Do(m.WaitLeader(ctx))
	require.NoError(t, m.node.SetMember(ctx, 2, twoURL, true, api.Checked))
	second := must.Do(Start(ctx, Config{
		ID: 2, Dir: t.TempDir() + "/2", ClientAddr: "127.0.0.1:0", PeerListener: two, Cluster: both, Join: true,
	}))
	defer func() { require.NoError(t, second.Close()) }()

	knownTo := map[uint64]bool{}
	m.greet(ctx, knownTo)
	require.Equal(t, map[uint64]bool{2: true}, knownTo)
	require.NoError(t, m.Close())
	require.NoError(t, os.RemoveAll(first.Dir))
	first.PeerListener, _ = listenAt(one.Addr().String())
	first.Cluster = both
	_, err := Start(ctx, first)
	require.ErrorIs(t, err, ErrUsage)
	require.ErrorContains(t, err, "with other data")
}

// A joining member must wait for two things: a list of all members, and answers from a majority of
// those members. An answer does not always include the list: a member that is itself still starting
// sends none.
func TestStartJoinNeedsListOfMembers(t *testing.T) {
	var members atomic.Value
	members.Store(`[]`)
	contact := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != livesPath {
			http.Error(w, "starting", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte(`{"members": ` + members.Load().(string) + `}`))
	}))
	defer contact.Close()
	var log bytes.Buffer
	cfg := Config{ID: 4, Dir: t.TempDir() + "/4", ClientAddr: "127.0.0.1:0", Join: true,
		Logger: slog.New(slog.NewTextHandler(&log, nil))}
	start := func(ctx context.Context) error {
		listener, url := listenAt("127.0.0.1:0")
		cfg.PeerListener, cfg.Cluster = listener, []api.Member{{ID: 1, URL: contact.URL}, {ID: 4, URL: url}}
		m, err := Start(ctx, cfg)
		if err == nil {
			err = m.Close()
		}
		return err
	}
	for _, told := range []string{`[]`, `[{"id": 1}, {"id": 2, "url": "http://127.0.0.1:1"}]`} {
		members.Store(told)
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		require.ErrorIs(t, start(ctx), context.DeadlineExceeded, told)
		cancel()
		if told == `[]` {
			require.NotContains(t, log.String(), "missing", "no member is missing")
		}
	}
	members.Store(`[{"id": 1}]`)
	require.NoError(t, start(t.Context()))
}
