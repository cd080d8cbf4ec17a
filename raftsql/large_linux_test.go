package raftsql_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/replica"
)

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "member" {
		obey(replica.Config{Dir: os.Args[2], Address: os.Args[3], Peers: os.Args[4:]})
		return
	}
	m.Run()
}

// obey runs a member, and answers each order from the standard input with its error.
func obey(cfg replica.Config) {
	ctx, p := context.Background(), newProgram("CREATE TABLE t (a)")
	db, err := p.Open(ctx, cfg)
	if err != nil {
		panic(err)
	}
	defer db.Close()
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); fmt.Println(err) {
		var f *os.File
		if f, err = os.OpenFile(filepath.Join(cfg.Dir, "..", "backup.db"), os.O_CREATE|os.O_RDWR, 0o600); err != nil {
			continue
		}
		switch orders.Text() {
		case "backup":
			err = db.Member().Backup(ctx, f)
		case "restore":
			err = db.Restore(ctx, f)
		case "snapshot":
			err = db.Member().Snapshot(ctx)
		case "verify":
			err = db.Member().Verify(ctx)
		case "join":
			if err = db.Read(ctx, func(*raftsql.Tx) error { return nil }); err == nil && db.Member().Metrics().SnapshotsReceived == 0 {
				err = errors.New("it has got the log, and no snapshot")
			}
		default:
			_, err = p.exec.Do(ctx, db, orders.Text())
		}
		err = errors.Join(err, f.Close())
	}
}

// Each member is a process. 1 GiB is written, backed up, restored, and sent to a fourth member. That needs 16 GiB of disk.
func BenchmarkLargeDatabase(b *testing.B) {
	dir, addresses, peak := b.TempDir(), ports.ReserveMany(b, 4), int64(0)
	start := func(i int) (order func(string)) {
		cmd := exec.Command(os.Args[0], append([]string{"member", filepath.Join(dir, fmt.Sprint(i)), addresses[i]}, addresses[:max(3, i+1)]...)...)
		in, _ := cmd.StdinPipe()
		out, _ := cmd.StdoutPipe()
		require.NoError(b, cmd.Start())
		b.Cleanup(func() {
			require.NoError(b, errors.Join(in.Close(), cmd.Wait()))
			peak = max(peak, int64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss))
			b.ReportMetric(float64(peak>>10), "peak-MiB")
		})
		answers := bufio.NewScanner(out)
		return func(order string) {
			began := time.Now()
			fmt.Fprintln(in, order)
			answers.Scan()
			require.Equal(b, "<nil>", answers.Text(), order)
			if !strings.Contains(order, " ") {
				b.ReportMetric(time.Since(began).Seconds(), order+"-s")
			}
		}
	}
	members := []func(string){start(0), start(1), start(2)}
	for i := range 256 {
		members[i%3]("INSERT INTO t SELECT randomblob(1000) FROM generate_series(1, 4096)")
	}
	members[0]("backup")
	members[1]("restore")
	for i := range 6 { // cuts the logs
		members[i%3]("SELECT 1")
		members[i%3]("snapshot")
	}
	start(3)("join")
	members[0]("verify")
}
