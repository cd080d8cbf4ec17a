// Package export makes a SQLite file from the directory of a member that does not run. It copies the last checkpoint,
// and applies the committed entries to that copy (state.go). The file gets its name when it is complete (target.go).
// As a last resort, it reads what is left of a directory (wreck.go), and mends that from others (salvage.go).
package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ncruces/go-sqlite3"

	"github.com/raft/raft"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/sqlitefile"
)

// Options has hooks, which may be nil.
type Options struct {
	// Damaged gets each block of pages.BlockSize bytes that is wrong in the result, in order. If it returns nil, the export
	// goes on, with what could be read. Such a file has no seal, so a restore checks it fully.
	Damaged func(block int64, why error) error
	// Progress gets the bytes of all blocks written so far. The log may change a block many times.
	Progress func(written int64)
	// Context makes the export fail when it ends.
	Context context.Context
}

// Run implements raftsql.Export.
func Run(dir, file string, o Options) error {
	err := o.explainEnd(run(dir, file, o))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrDataLoss), errors.Is(err, syscall.EIO), errors.Is(err, replica.ErrConfig) && hasOnlyDatabase(dir):
		return fmt.Errorf(`raftsql: exporting %s: %w. Export another member. If none is whole, use "raftsql export --salvage" with all their directories`, dir, err)
	}
	return fmt.Errorf("raftsql: exporting %s: %w", dir, pages.Explain(err))
}

// hasOnlyDatabase reports whether a directory has a database, but no usable log.
func hasOnlyDatabase(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "sqlite"))
	return err == nil && replica.ReadStored(dir, func(*replica.Stored) error { return nil }) != nil
}

func run(dir, file string, o Options) error {
	t, err := newTarget(file)
	if err != nil {
		return err
	}
	defer t.cleanUp()
	err = replica.ReadStored(dir, func(stored *replica.Stored) error {
		if err := t.requireOutside(dir); err != nil {
			return err
		}
		if err := t.create(o.Context); err != nil {
			return err
		}
		s := &state{dir: filepath.Join(dir, "sqlite"), out: t.out, flat: pages.NewFlat(t.out, t.spool, o.counter())}
		if err := s.build(stored); err != nil {
			return err
		}
		if whole, err := o.reportDamage(s.flat); !whole {
			return err
		}
		return seal(t.out)
	})
	if err != nil {
		return err
	}
	return t.publish()
}

// Make makes a backup file from what `fill` puts into a pages.Flat. A failure leaves no file.
func Make(file string, o Options, fill func(*pages.Flat) error) error {
	return o.explainEnd(makeFile(file, o, fill))
}

// explainEnd replaces the error of an export that was cancelled by the cause.
func (o Options) explainEnd(err error) error {
	if err == nil || o.Context == nil {
		return err
	}
	return cmp.Or(context.Cause(o.Context), err)
}

func makeFile(file string, o Options, fill func(*pages.Flat) error) error {
	t, err := newTarget(file)
	if err != nil {
		return err
	}
	defer t.cleanUp()
	if err := t.create(o.Context); err != nil {
		return err
	}
	flat := pages.NewFlat(t.out, t.spool, o.counter())
	if err := fill(flat); err != nil {
		return pages.Explain(err)
	}
	if _, err := o.reportDamage(flat); err != nil {
		return err
	}
	if err := seal(t.out); err != nil {
		return err
	}
	return t.publish()
}

func (o Options) counter() func(int64) {
	var written int64
	return func(bytes int64) {
		written += bytes
		if o.Progress != nil {
			o.Progress(written)
		}
	}
}

func (o Options) reportDamage(f *pages.Flat) (whole bool, _ error) {
	whole = true
	for block, err := range f.Damaged {
		whole = false
		if o.Damaged != nil {
			err = o.Damaged(block, err)
		}
		if err != nil {
			return false, err
		}
	}
	return whole, nil
}

// seal makes a database file a backup, in place.
func seal(file *os.File) error {
	if err := ensureHeader(file); err != nil {
		return err
	}
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	to := &struct{ io.Writer }{io.Discard} // the file has the pages already
	return sqlitefile.Seal(to, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(file, 0, size))
		to.Writer = file
		return err
	})
}

// ensureHeader gives an empty database its first page.
func ensureHeader(file *os.File) error {
	if info, err := file.Stat(); err != nil || info.Size() > 0 {
		return err
	}
	c, err := sqlite3.Open(file.Name())
	if err != nil {
		return err
	}
	execErr := c.Exec("PRAGMA journal_mode = OFF; PRAGMA user_version = 0")
	closeErr := c.Close()
	return cmp.Or(execErr, closeErr)
}
