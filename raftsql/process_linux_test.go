package raftsql_test

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "member" {
		log.Fatal(serve(os.Args[2], replica.Config{Dir: os.Args[3], Address: os.Args[4], Peers: os.Args[5:]}))
	}
	m.Run()
}

// serve runs a member that takes orders by HTTP.
func serve(address string, cfg replica.Config) error {
	db, err := raftsql.New(bank).Open(context.Background(), cfg)
	if err != nil {
		return err
	}
	obey := func(ctx context.Context, w io.Writer, order, argument string) error {
		switch order {
		case "/transact":
			ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
			defer cancel()
			token, _ := strconv.ParseInt(argument, 10, 64)
			return json.NewEncoder(w).Encode(transact(ctx, db.SQL(), token))
		case "/backup", "/restore":
			f, err := os.OpenFile(argument, os.O_CREATE|os.O_RDWR, 0o600)
			if err != nil {
				return err
			} else if order == "/backup" {
				return errors.Join(db.Member().Backup(ctx, f), f.Close())
			}
			return errors.Join(db.Restore(ctx, f), f.Close())
		case "/verify":
			return db.Member().Verify(ctx)
		}
		return try(ctx, db.SQL(), argument)
	}
	return http.ListenAndServe(address, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		argument, _ := io.ReadAll(r.Body)
		if err := obey(r.Context(), w, r.URL.Path, string(argument)); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}))
}

// processes are three founders, and a member that can join them.
type processes struct {
	t             testing.TB
	dir           string
	peers, fronts []string
	running       [4]*exec.Cmd
	peak          int64 // in KiB
}

func newProcesses(t testing.TB) *processes {
	p := &processes{t: t, dir: t.TempDir(), peers: ports.ReserveMany(t, 4), fronts: ports.ReserveMany(t, 4)}
	t.Cleanup(func() { p.kill(0, 1, 2, 3) })
	return p
}

func (p *processes) start(all ...int) {
	for _, i := range all {
		p.launch(i, os.Args[0], append([]string{"member", p.fronts[i], filepath.Join(p.dir, fmt.Sprint(i)), p.peers[i]}, p.peers[:max(3, i+1)]...)...)
	}
}

func (p *processes) launch(i int, program string, args ...string) {
	p.running[i] = exec.Command(program, args...)
	if _, quiet := p.t.(*testing.B); !quiet || testing.Verbose() {
		p.running[i].Stderr = p.t.Output()
	}
	require.NoError(p.t, p.running[i].Start())
	require.Eventually(p.t, func() bool {
		conn, err := net.Dial("tcp", p.fronts[i])
		return err == nil && conn.Close() == nil
	}, time.Minute, 10*time.Millisecond)
}

func (p *processes) kill(all ...int) {
	for _, i := range all {
		if cmd := p.running[i]; cmd != nil {
			_, _ = cmd.Process.Kill(), cmd.Wait()
			p.running[i], p.peak = nil, max(p.peak, int64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss))
		}
	}
}

func (p *processes) ask(i int, method, path, body string) (string, error) {
	request, _ := http.NewRequest(method, "http://"+p.fronts[i]+path, strings.NewReader(body))
	request.Close = true
	r, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	answer, err := io.ReadAll(r.Body)
	if r.StatusCode != http.StatusOK {
		err = errors.New(string(answer))
	}
	return string(answer), err
}

func (p *processes) order(i int, order, argument string) time.Duration {
	began := time.Now()
	_, err := p.ask(i, "POST", "/"+order, argument)
	require.NoError(p.t, err, order, argument)
	return time.Since(began)
}

func TestKilledProcessesAreStrictlySerializable(t *testing.T) {
	tier.Long(t)
	p, r := newProcesses(t), rand.New(rand.NewPCG(1, 1))
	p.start(0, 1, 2)
	var h history
	stop := h.clients(1, 2*time.Millisecond, func(id uint64, token int64) (s sight) {
		answer, err := p.ask(int(id-1), "POST", "/transact", fmt.Sprint(token))
		if err = cmp.Or(err, json.Unmarshal([]byte(answer), &s)); err != nil {
			time.Sleep(50 * time.Millisecond)
			return sight{Failure: err.Error(), Unknown: true}
		}
		return s
	})
	defer stop()
	for round := range tier.Size(4, 16) {
		p.order(r.IntN(3), "exec", "SELECT 1")
		time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
		victims := r.Perm(3)[:max(1, round%4)]
		p.kill(victims...)
		time.Sleep(time.Duration(r.IntN(1500)) * time.Millisecond)
		p.start(victims...)
	}
	stop()
	for i := range 3 {
		p.order(i, "exec", "DELETE FROM chain WHERE 0") // comes after all changes of that member
	}
	files := make([][]byte, 3)
	for i := range files {
		path := filepath.Join(t.TempDir(), "backup.db")
		p.order(i, "backup", path)
		files[i], _ = os.ReadFile(path)
	}
	h.check(t, files)
}

// A file of 1 GiB is restored, indexed, vacuumed, backed up, and sent to a fourth member. That needs 16 GiB of disk.
func BenchmarkLargeDatabase(b *testing.B) {
	p := newProcesses(b)
	p.start(0, 1, 2)
	path := filepath.Join(p.dir, "existing.db")
	plain, err := sql.Open("sqlite3", path)
	require.NoError(b, err)
	require.NoError(b, errors.Join(try(b.Context(), plain, "CREATE TABLE t AS SELECT random() k, randomblob(1000) v FROM generate_series(1, 1 << 20)"), plain.Close()))
	b.ReportMetric(p.order(0, "restore", path).Seconds(), "restore-s")
	b.ReportMetric(p.order(1, "exec", "CREATE INDEX i ON t (k)").Seconds(), "index-s")
	b.ReportMetric(p.order(2, "exec", "DELETE FROM t WHERE rowid = 1; VACUUM").Seconds(), "vacuum-s") // each row moves
	b.ReportMetric(p.order(0, "backup", path).Seconds(), "backup-s")
	p.start(3)
	b.ReportMetric(p.order(3, "exec", "SELECT 1").Seconds(), "join-s")
	p.order(0, "verify", "")
	p.kill(0, 1, 2, 3)
	b.ReportMetric(float64(p.peak>>10), "peak-MiB")
}

// Each member in turn is killed in an open transaction. The result is the longest pause of another writer.
func BenchmarkKilledHolder(b *testing.B) {
	p, longest := newProcesses(b), time.Duration(0)
	p.start(0, 1, 2)
	for i := range 9 {
		p.order(i%3, "exec", "BEGIN")
		p.kill(i % 3)
		longest = max(longest, p.order((i+1)%3, "exec", "UPDATE accounts SET padding = random()"))
		p.start(i % 3)
		p.order(i%3, "exec", "SELECT 1")
	}
	b.ReportMetric(longest.Seconds(), "pause-s")
}
