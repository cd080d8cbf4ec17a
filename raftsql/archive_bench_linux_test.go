package raftsql_test

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql"
	"github.com/raft/raft/raftsql/archive"
	objects "github.com/raft/raft/raftsql/internal/history"
)

// keepArchive begins an archive in a directory. Without one, the store hangs after a second.
func keepArchive(db *raftsql.DB, dir string, o archive.Options) error {
	store := archive.Dir(dir)
	if dir == "" {
		s := newFaultyStore()
		time.AfterFunc(time.Second, func() { s.set(hangs) })
		store = s
	}
	go func() { log.Print(archive.Run(context.Background(), db, store, o)) }()
	return nil
}

// runLoad takes a count and a statement with one argument. 48 clients share the work.
func runLoad(ctx context.Context, db *raftsql.DB, order string) error {
	count, statement, _ := strings.Cut(order, " ")
	n, err := strconv.ParseInt(count, 10, 64)
	var begun atomic.Int64
	var clients sync.WaitGroup
	errs := slices.Repeat([]error{err}, 48)
	for i := range errs {
		clients.Go(func() {
			for errs[i] == nil && begun.Add(1) <= n {
				errs[i] = try(ctx, db.SQL(), statement, rand.IntN(1<<20))
			}
		})
	}
	clients.Wait()
	return errors.Join(errs...)
}

const insertJobs = "100000 INSERT INTO jobs (body, due) VALUES (hex(randomblob(50)), ?)"

func startWithJobs(b *testing.B) *processes {
	p := newProcesses(b)
	p.start(0, 1, 2)
	p.order(0, "exec", jobs)
	p.order(0, "lead", "")
	return p
}

func (p *processes) archiveTo(dir string) {
	require.NoError(p.t, archive.Init(dir))
	for i := range 3 {
		p.order(i, "archive", dir)
	}
	time.Sleep(2 * time.Second)
}

func listArchive(b *testing.B, dir string) objects.Line {
	a, err := objects.Open(b.Context(), archive.Dir(dir))
	require.NoError(b, err)
	return a.Lines[0]
}

// longestWait returns the most seconds between a change and its file.
func longestWait(b *testing.B, dir string) (longest float64) {
	for _, o := range listArchive(b, dir) {
		info, err := os.Stat(filepath.Join(dir, o.Name()))
		require.NoError(b, err)
		if o.Kind == objects.Piece {
			longest = max(longest, info.ModTime().Sub(time.Unix(0, o.First)).Seconds())
		}
	}
	return longest
}

// Three clusters take turns, so that they meet the same noise.
func BenchmarkArchiveWrites(b *testing.B) {
	without, with, hanging := startWithJobs(b), startWithJobs(b), startWithJobs(b)
	with.archiveTo(b.TempDir())
	hanging.archiveTo("")
	seconds := map[*processes]float64{}
	for range 5 {
		for _, p := range []*processes{without, with, hanging} {
			seconds[p] += p.order(0, "load", insertJobs).Seconds()
			time.Sleep(1500 * time.Millisecond)
		}
	}
	b.ReportMetric(5e5/seconds[without], "inserts/s")
	b.ReportMetric(seconds[without]/seconds[with], "share-with-archive")
	b.ReportMetric(seconds[without]/seconds[hanging], "share-while-hanging")
}

// The first member leads, and so it uploads.
func BenchmarkArchiveAge(b *testing.B) {
	p, dir := startWithJobs(b), b.TempDir()
	p.archiveTo(dir)
	for range 3 {
		p.order(1, "load", insertJobs)
	}
	b.ReportMetric(longestWait(b, dir), "loaded-s")
	p.kill(0)
	p.order(1, "exec", "SELECT 1")
	for range 3 {
		p.order(1, "load", insertJobs)
	}
	time.Sleep(10 * time.Second)
	b.ReportMetric(longestWait(b, dir), "killed-s")
	before := len(listArchive(b, dir))
	time.Sleep(10 * time.Second)
	b.ReportMetric(float64(len(listArchive(b, dir))-before), "idle-uploads")
}

// A million transactions change random rows of 1 GiB. A process of its own extracts the result.
func BenchmarkArchiveExtract(b *testing.B) {
	p, dir, file := startWithJobs(b), b.TempDir(), filepath.Join(b.TempDir(), "newest.db")
	b.ReportMetric(p.order(0, "restore", p.largeFile(1)).Seconds(), "restore-s")
	p.archiveTo(dir)
	p.order(0, "load", "1000000 UPDATE t SET k = iif(k BETWEEN 0 AND 99, k, 0) + 1 WHERE rowid = 1 + ?")
	time.Sleep(10 * time.Second)
	p.kill(0, 1, 2)
	b.ReportMetric(float64(p.peak>>10), "member-MiB")

	began, cmd := time.Now(), exec.Command(os.Args[0], "extract", dir, file)
	out, err := cmd.CombinedOutput()
	require.NoError(b, err, "%s", out)
	b.ReportMetric(time.Since(began).Seconds(), "extract-s")
	b.ReportMetric(float64(cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10), "extract-MiB")
	db, err := sql.Open("sqlite3", file)
	require.NoError(b, err)
	defer db.Close()
	sum, err := joined(db.Query("SELECT sum(k) FROM t WHERE k BETWEEN 0 AND 99"))
	require.NoError(b, err)
	require.Equal(b, "1000000", sum)
}
