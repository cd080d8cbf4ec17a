package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// pipes is a listener in memory, for tests in virtual time.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if conn, open := <-p; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.TCPAddr{} }

// scripted is a member that follows the same script for each call. The script's words are:
//
//	5m      waits so long
//	N       sends N more percent of the response
//	freeze  stops responding, to requests for the status as well
//	502     lets a proxy respond to requests for the status
//	thaw    ends both
//	hang    waits for ever
//	fail    aborts the response
type scripted struct {
	id       admin.ID
	script   string
	response []byte
	state    atomic.Value // the last of the words freeze, 502 and thaw
	calls    *calls
}

// calls lists the ids of the members in the order in which they were called.
type calls struct {
	sync.Mutex
	ids string
}

func (m *scripted) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch state := m.state.Load(); {
	case state == "freeze":
		<-r.Context().Done()
	case state == "502":
		w.WriteHeader(http.StatusBadGateway)
	case path.Base(r.URL.Path) == "status":
		_ = json.NewEncoder(w).Encode(admin.Status{Level: admin.OK, Cluster: someCluster, Asked: m.id, Leader: 1,
			Members: []admin.Member{{ID: m.id, State: admin.StateUp}}})
	default:
		m.calls.Lock()
		m.calls.ids += fmt.Sprint(m.id)
		m.calls.Unlock()
		_, _ = io.Copy(io.Discard, r.Body)
		m.follow(r.Context(), w)
	}
}

func (m *scripted) follow(ctx context.Context, w http.ResponseWriter) {
	sent := 0
	for word := range strings.FieldsSeq(m.script) {
		pause, err := time.ParseDuration(word)
		switch {
		case err == nil:
			_ = notify.Sleep(ctx, pause)
		case word == "freeze" || word == "502" || word == "thaw":
			m.state.Store(word)
		case word == "hang":
			<-ctx.Done()
		case word == "fail":
			panic(http.ErrAbortHandler)
		default:
			var percent int
			must(fmt.Sscan(word, &percent))
			_, _ = w.Write(m.response[len(m.response)*sent/100 : len(m.response)*(sent+percent)/100])
			w.(http.Flusher).Flush()
			sent += percent
		}
	}
}

// runScripted runs a command against members with these scripts, and returns its status, its notes, and who was called.
func runScripted(t *testing.T, line string, out io.Writer, response []byte, scripts []string) (status int, notes, called string) {
	var members []http.Handler
	var order calls
	for i, script := range scripts {
		members = append(members, &scripted{id: admin.ID(i + 1), script: script, response: response, calls: &order})
	}
	status, notes = runInMemory(t, line, out, members...)
	return status, notes, order.ids
}

// runInMemory runs a command against these handlers, in virtual time.
func runInMemory(t *testing.T, line string, out io.Writer, members ...http.Handler) (status int, notes string) {
	var urls []string
	listeners := map[string]pipes{}
	for i, member := range members {
		address := fmt.Sprint("localhost:", i+1)
		listeners[address], urls = make(pipes), append(urls, address+"/raft/")
		server := &http.Server{Handler: member}
		go server.Serve(listeners[address])
		defer server.Close()
	}
	var said strings.Builder
	s := &session{Console: cli.Console{Out: out, Err: &said, Env: func(string) string { return "" }}}
	s.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		near, far := net.Pipe()
		listeners[address] <- far
		return near, nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Hour)
	defer cancel()
	status = s.run(ctx, strings.Fields(line+" --url "+strings.Join(urls, ",")))
	synctest.Wait()
	return status, said.String()
}

func someBackup(t *testing.T) []byte {
	var backup bytes.Buffer
	require.NoError(t, snapshot.WriteBackup(&backup, snapshot.Backup{Cluster: someCluster}, func(w io.Writer) error {
		_, err := w.Write(make([]byte, 400_000))
		return err
	}))
	return backup.Bytes()
}

func TestBackupFromSilentMembers(t *testing.T) {
	const frozen, silent = "does not respond", "to wait longer, set --timeout"
	for _, tt := range []struct {
		name, args, scripts string
		called              string
		minutes             int // at most
		failure             string
	}{
		{"frozen at once", "b", "freeze hang, 100", "12", 2, ""},
		{"frozen halfway", "b", "50 freeze hang, 100", "12", 2, ""},
		{"frozen behind a proxy", "b", "50 502 hang, 100", "12", 2, ""},
		{"frozen and alone", "b", "50 freeze hang", "1", 2, frozen},
		{"frozen halfway through a stream", "-", "50 freeze hang, 100", "1", 2, frozen},
		{"frozen briefly, twice", "b", "freeze 50s thaw 20s freeze 50s 100", "1", 2, ""},
		{"sends, but gives no status", "b", "freeze 50s 25 50s 25 50s 25 50s 25, 100", "1", 4, ""},
		{"slow progress", "b", strings.Repeat("110s 2 ", 50) + ", 100", "1", 92, ""},
		{"hangs at once", "b", "hang, 100", "12", 2, ""},
		{"hangs halfway", "b", "50 hang, 100", "12", 3, ""},
		{"hangs and is alone", "b", "hang", "1", 60, silent},
		{"all hang", "b", "hang, hang", "121", 122, silent},
		{"slow and alone", "b", "59m 100", "1", 59, ""},
		{"all are slow", "b", "10m 100, 10m 100, 10m 100", "123", 14, ""},
		{"only the slow one delivers", "b", "10m 100, fail, freeze hang", "1231", 14, ""},
		{"slow halfway through a stream", "-", "50 59m 50, 100", "1", 59, ""},
		{"a stream fails early", "-", "1 fail, 100", "12", 0, ""},
		{"a stream hangs early", "-", "1 hang, 100", "12", 2, ""},
		{"a stream fails halfway", "-", "50 fail, 100", "1", 0, "truncated"},
		{"slow within --timeout", "b --timeout 3h", "freeze 2h 100, 100", "1", 120, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			synctest.Test(t, func(t *testing.T) {
				var out bytes.Buffer
				began, backup := time.Now(), someBackup(t)
				status, notes, called := runScripted(t, "backup "+tt.args, &out, backup, strings.Split(tt.scripts, ","))
				require.Equal(t, tt.called, called)
				require.LessOrEqual(t, int(time.Since(began).Minutes()), tt.minutes)
				switch {
				case tt.failure != "":
					require.Equal(t, cli.ExitFailed, status)
					require.Contains(t, notes, tt.failure)
					require.Empty(t, must(os.ReadDir(".")))
				case tt.args == stream:
					require.Zero(t, status)
					require.True(t, bytes.Equal(backup, out.Bytes()))
				default:
					require.Zero(t, status)
					require.True(t, bytes.Equal(backup, must(os.ReadFile("b"))))
				}
			})
		})
	}
}

// slowSum takes five minutes to copy its state.
type slowSum struct{ sum }

func (s *slowSum) Snapshot() (func(io.Writer) error, error) {
	time.Sleep(5 * time.Minute)
	return s.sum.Snapshot()
}

// A real member must give its status meanwhile, or it would count as frozen.
func TestBackupWaitsForSlowSnapshots(t *testing.T) {
	for _, members := range []string{"slow", "slow slow slow", "slow failing"} {
		synctest.Test(t, func(t *testing.T) {
			c := rafttest.NewCluster(t, 3, func(string) *slowSum { return &slowSum{} }, func(cfg *replica.Config) {
				cfg.Tick, cfg.Logger = time.Second, quiet
			})
			must(c.Member(1).Do(t.Context(), 7))
			var handlers []http.Handler
			for i, kind := range strings.Fields(members) {
				var m replica.AnyMember = c.Member(uint64(i + 1))
				if kind == "failing" {
					m = failingBackups{AnyMember: m}
				}
				handlers = append(handlers, admin.Handler(m, admin.Options{Token: token, Logger: quiet}))
			}
			time.AfterFunc(time.Minute, func() { _, _ = c.Member(3).Do(t.Context(), 0) }) // member 1 falls behind
			var out strings.Builder
			status, notes := runInMemory(t, "backup - --token "+token, &out, handlers...)
			require.Zero(t, status, "%s: %s", members, notes)
			require.Contains(t, out.String(), `{"N":7}`)
		})
	}
}

// lateReader is the other end of a pipe, which begins to read after two hours.
type lateReader struct{ bytes.Buffer }

func (l *lateReader) Write(b []byte) (int, error) {
	if l.Len() == 0 {
		time.Sleep(2 * time.Hour)
	}
	return l.Buffer.Write(b)
}

func TestSlowReaderOfBackupIsNoSilentMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out lateReader
		status, _, called := runScripted(t, "backup -", &out, someBackup(t), []string{"100", "100"})
		require.Zero(t, status)
		require.Equal(t, "1", called)
		require.Equal(t, len(someBackup(t)), out.Len())
	})
}

func TestCallsEndIfTheMemberFreezes(t *testing.T) {
	t.Chdir(t.TempDir())
	save(t, "b", string(someBackup(t)))
	for _, line := range []string{"verify", "snapshot", "lead", "members add a:1", "restore b --yes"} {
		for script, want := range map[string]int{
			"freeze hang":             cli.ExitUnknown,
			"50 502 hang":             cli.ExitUnknown,
			"2h 100":                  0,
			"freeze 50s 50 50s 50 1s": 0,
		} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				status, _, called := runScripted(t, line, io.Discard, []byte(`{"message": "done"}`), []string{script, "100"})
				require.Equal(t, want, status, "%s: %s", line, script)
				require.Equal(t, "1", called, "a change is never sent twice")
				if want != 0 {
					require.Less(t, time.Since(began), 2*time.Minute)
				}
			})
		}
	}
}
