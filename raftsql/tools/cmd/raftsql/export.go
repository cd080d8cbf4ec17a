package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/raftsql/internal/export"
	"github.com/raft/raft/raftsql/internal/pages"
)

const aboutExport = `DIR is the member's data directory, which is not modified. FILE can be passed to
"raftctl restore". With --salvage, corrupt blocks are replaced with intact copies from
the additional DIRs, which are the data directories of other stopped members.
If the salvaged file may be incomplete or wrong, the exit status is 4`

const tryArchive = `If you have an archive, "raftsql archive extract" may recover more data.`

const lastTransaction = "The file's last transaction is from %s.\n"

var errNoFile = errors.New("interrupted: no file was written")

func (s *session) export(ctx context.Context, args []string) error {
	dir, file, others := args[0], args[1], args[2:]
	if len(others) > 0 && !s.salvage {
		return cli.Usagef("unexpected argument %q; additional directories need --salvage", others[0])
	}
	if isDirectory(file) {
		return cli.Usagef("%s is a directory: the second argument names the new SQLite file", file)
	}
	progress := s.countBytes("wrote")
	var last time.Time
	options := export.Options{Context: ctx, Progress: progress.Set, LastTransaction: func(t time.Time) { last = t }}
	var report *export.Report
	var err error
	if s.salvage {
		report, err = export.Salvage(append([]string{dir}, others...), file, options)
	} else {
		err = export.Run(dir, file, options)
	}
	progress.End()
	switch {
	case err != nil && ctx.Err() != nil:
		return errNoFile
	case err != nil:
		return errors.New(unprefixed(err))
	case s.salvage:
		return s.printSalvage(file, report)
	}
	s.Printf("Wrote %s.\n", file)
	if !last.IsZero() {
		s.Notef(lastTransaction, last.Format(time.RFC3339Nano))
	}
	return nil
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (s *session) printSalvage(file string, r *export.Report) error {
	for _, why := range r.Damaged {
		s.Printf("%v\n", why)
	}
	if r.Index > 0 {
		s.Printf("The exported file includes changes up to entry %d of the Raft log.\n", r.Index)
	}
	if !r.Time.IsZero() {
		s.Printf(lastTransaction, r.Time.Format(time.RFC3339Nano))
	}
	for _, sentence := range append(r.Notes, r.Doubts...) {
		s.Printf("%s\n", sentence)
	}
	switch {
	case len(r.Damaged) > 0:
		return &cli.Exit{Status: cli.ExitWarning, Text: fmt.Sprintf("wrote %s, with corruption in %d of its blocks (%d bytes "+
			"each). Rows in those blocks may be wrong or lost.\n"+
			"If you have data directories of other members, export again, and add them as arguments.\n"+
			`Otherwise check the file with "PRAGMA integrity_check" in sqlite3, and if that fails, `+
			`use ".recover".`+"\n%s", file, len(r.Damaged), pages.BlockSize, tryArchive)}
	case !r.Whole():
		return &cli.Exit{Status: cli.ExitWarning, Text: fmt.Sprintf("wrote %s, but it may not be the last committed state.\n%s", file, tryArchive)}
	}
	s.Printf("Wrote %s.\n", file)
	return nil
}

// unprefixed leaves out the name of the package, which is also that of the command.
func unprefixed(err error) string { return strings.TrimPrefix(err.Error(), "raftsql: ") }

func (s *session) countBytes(verb string) *cli.Progress {
	return s.StartProgress(func(n int64) string { return verb + " " + advice.Size(uint64(n)) })
}
