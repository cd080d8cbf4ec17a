package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

func flipBit(f *os.File, size int64, rng *rand.Rand) error {
	at, b := rng.Int64N(size), make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		return err
	}
	b[0] ^= 1 << rng.IntN(8)
	_, err := f.WriteAt(b, at)
	return err
}

func truncate(f *os.File, size int64, rng *rand.Rand) error { return f.Truncate(rng.Int64N(size)) }

// damage kills a member, damages one of its files, restarts the member, and makes it read all its
// data. The member may react in two ways:
//   - It stops. Then it must report the damage.
//   - It goes on, because the damage does not matter. If it serves wrong data, the check of the
//     histories fails.
//
// At the end, a new member replaces the damaged one.
func (r *run) damage(ctx context.Context, how func(f *os.File, size int64, rng *rand.Rand) error) error {
	n := r.some(1)[0]
	r.c.kill(n)
	f, err := r.chooseFile(n)
	if err != nil {
		return err
	}
	open, err := os.OpenFile(f.path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(how(open, f.size, r.rng), open.Close()); err != nil {
		return err
	}
	if err := r.c.start(n); err != nil {
		return err
	}
	wait, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	when := "at the start"
	if err := r.c.awaitMember(wait, n); err == nil {
		when = "when it was read"
		r.readEverything(wait, n)
	}
	if _, err := os.Stat(f.path); n.running() && errors.Is(err, fs.ErrNotExist) {
		r.note("%s: not noticed, and deleted since, because it was out of use", f)
	} else if n.running() {
		r.note("%s: not noticed, and all can be read", f)
	} else if err := r.requireStopped(n, time.Second, "corrupt", "damaged"); err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	} else {
		r.note("%s: noticed %s", f, when)
	}
	return r.c.replace(ctx, n)
}

// readEverything makes a member read its whole state, and gives it time to stop if it finds damage.
func (r *run) readEverything(ctx context.Context, n *node) {
	if a, err := r.c.ask(ctx, n, http.MethodGet, "/backup", ""); err == nil && a.status == http.StatusOK {
		return
	}
	if _, err := n.awaitExit(5 * time.Second); err != nil {
		r.note("member %d cannot be backed up, and goes on", n.spec.ID)
	}
}

type dataFile struct {
	path string
	size int64
}

// String returns the kind of the file.
func (f dataFile) String() string {
	name := filepath.Base(f.path)
	if strings.HasPrefix(name, "marker.") {
		return "marker"
	}
	return strings.TrimRight(strings.TrimSuffix(name, filepath.Ext(name)), "-0123456789") + filepath.Ext(name)
}

// chooseFile returns a random database file of a member that does not run.
func (r *run) chooseFile(n *node) (dataFile, error) {
	var files []dataFile
	err := filepath.WalkDir(filepath.Join(n.spec.Dir, "db"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Size() > 0 {
			files = append(files, dataFile{path, info.Size()})
		}
		return err
	})
	if err != nil || len(files) == 0 {
		return dataFile{}, errors.Join(errors.New("nothing to damage"), err)
	}
	return files[r.rng.IntN(len(files))], nil
}
