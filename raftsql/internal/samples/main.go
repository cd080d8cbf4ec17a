// Samples writes the data that later versions must be able to read, and the values that tests expect in them:
//
//	samples SCRATCH REPOSITORY COMMIT
//
// .ci/samples runs it with the code of a release. The tests are in replica/released_test.go and raftsql/released_test.go.
// They expect the same history of each release, so add to it, but do not change it.
package main

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"log"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/raft/raft/replica"
)

// expected holds the values that differ between runs, such as ids and times.
type expected map[string]any

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: samples SCRATCH REPOSITORY COMMIT")
	}
	scratch, repository, commit := os.Args[1], os.Args[2], os.Args[3]
	slog.SetLogLoggerLevel(slog.LevelError)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	dir, testdata := filepath.Join(scratch, "replica"), filepath.Join(repository, "replica", "testdata")
	want := writeReplica(ctx, dir, filepath.Join(testdata, "backup-"+commit))
	save(dir, want, filepath.Join(testdata, commit))

	dir, testdata = filepath.Join(scratch, "raftsql"), filepath.Join(repository, "raftsql", "testdata")
	want = writeSQL(ctx, dir)
	save(dir, want, filepath.Join(testdata, commit))
}

// save writes name.zip and name.json.
func save(dir string, want expected, name string) {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	check(w.AddFS(os.DirFS(dir)))
	check(w.Close())
	check(os.WriteFile(name+".zip", packed.Bytes(), 0o644))
	text := must(json.MarshalIndent(want, "", "\t"))
	check(os.WriteFile(name+".json", append(text, '\n'), 0o644))
}

func backUp(ctx context.Context, m replica.AnyMember, file string) {
	f := must(os.Create(file))
	check(m.Backup(ctx, f))
	check(f.Close())
}

// configs returns those of the members a, b and c. These names are their addresses, and their directories below dir.
func configs(dir string, peers bool) (all []replica.Config) {
	names, addresses := []string{"a", "b", "c"}, map[string]string{}
	dial := func(ctx context.Context, name string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", addresses[name])
	}
	for i, name := range names {
		cfg := replica.Config{Dir: filepath.Join(dir, name), Listener: must(net.Listen("tcp", "127.0.0.1:0")), Dial: dial, Plaintext: true}
		addresses[name] = cfg.Listener.Addr().String()
		if peers {
			cfg.Address, cfg.Peers = name, names
		} else {
			cfg.ID, cfg.Members = uint64(i+1), map[uint64]string{1: "a", 2: "b", 3: "c"}
		}
		all = append(all, cfg)
	}
	return all
}

func await(ctx context.Context, holds func() bool) {
	for !holds() {
		check(ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
