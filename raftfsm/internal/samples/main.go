// Samples writes data directories of raftfsm, examples/kv and examples/tutorial that later versions must be able to open:
//
//	samples SCRATCH REPOSITORY COMMIT
//
// .ci/samples runs it in the root of a release's code. The tests are in released_test.go of raftfsm, examples/kv
// and examples/tutorial/repotests. They expect the same history of each release, so add to it, but do not change it.
package main

import (
	"archive/zip"
	"bytes"
	"context"
	"encoding/json"
	"log"
	"log/slog"
	"os"
	"path/filepath"
	"time"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: samples SCRATCH REPOSITORY COMMIT")
	}
	scratch, repository, commit := os.Args[1], os.Args[2], os.Args[3]
	slog.SetLogLoggerLevel(slog.LevelError)
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()

	dir := filepath.Join(scratch, "raftfsm")
	name := filepath.Join(repository, "raftfsm", "testdata", commit)
	want := must(json.MarshalIndent(writeFSM(ctx, dir), "", "\t"))
	check(os.WriteFile(name+".json", append(want, '\n'), 0o644))
	pack(dir, name+".zip")

	dir = filepath.Join(scratch, "kv")
	writeKV(ctx, scratch, dir)
	pack(dir, filepath.Join(repository, "examples", "kv", "testdata", commit+".zip"))

	dir = filepath.Join(scratch, "tutorial")
	writeTutorial(ctx, scratch, dir)
	pack(dir, filepath.Join(repository, "examples", "tutorial", "repotests", "testdata", commit+".zip"))
}

func pack(dir, file string) {
	var packed bytes.Buffer
	w := zip.NewWriter(&packed)
	check(w.AddFS(os.DirFS(dir)))
	check(w.Close())
	check(os.WriteFile(file, packed.Bytes(), 0o644))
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
