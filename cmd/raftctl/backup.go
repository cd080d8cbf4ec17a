package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/raft/raft/internal/advice"
	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cmdline"
	"github.com/raft/raft/internal/remote"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/wholefile"
	"github.com/raft/raft/replica/admin"
	"github.com/raft/raft/replica/sqlitefile"
)

// stream is the name of the standard input or output.
const stream = "-"

func size(bytes int64) string { return advice.Size(uint64(bytes)) }

var errNoBackup = errors.New("the input is not a backup in a recognized format. If it is compressed, unpack it")

// scan reads a backup to its end, checks it, and describes it. verb is for the report of its progress.
func (s *session) scan(r io.Reader, verb string) (string, error) {
	p := s.StartProgress(func(n int64) string { return verb + " " + size(n) })
	defer p.End()
	in := bufio.NewReader(io.TeeReader(r, p))
	if isDatabase(in) {
		sealed, err := sqlitefile.Copy(io.Discard, namedLike(r, in))
		if !sealed {
			return size(p.Bytes()) + ", a SQLite database without a checksum", err
		}
		return size(p.Bytes()) + ", a SQLite database", err
	}
	b, err := snapshot.ReadBackup(io.Discard, in)
	switch {
	case err != nil:
		return "", err
	case b == nil:
		return "", errNoBackup
	}
	text := fmt.Sprintf("%s, index %d", size(p.Bytes()), b.Index)
	if b.Group != 0 {
		text += fmt.Sprintf(" of group %d", b.Group)
	}
	if b.Cluster != "" {
		text += " of cluster " + b.Cluster
	}
	if !b.Taken.IsZero() {
		text += ", taken " + b.Taken.Format(time.RFC3339)
	}
	return text, nil
}

// isDatabase reports whether a stream begins like a database of SQLite, as the backups of package raftsql do.
func isDatabase(in *bufio.Reader) bool {
	first, _ := in.Peek(len(sqlitefile.Magic)) // the next read meets an error again
	return string(first) == sqlitefile.Magic
}

// namedLike gives a reader the name of its source, if that has one. So sqlitefile.Copy can look beside the file.
func namedLike(source, r io.Reader) io.Reader {
	type named interface{ Name() string }
	if name, has := source.(named); has {
		return struct {
			io.Reader
			named
		}{r, name}
	}
	return r
}

func (s *session) backup(ctx context.Context, args []string) error {
	path := args[0]
	if s.check {
		return s.checkBackup(path)
	}
	switch info, err := os.Stat(path); {
	case path == stream && cmdline.IsTerminal(s.Out):
		return cli.Usagef("refusing to write a backup to a terminal: specify a file, or redirect the output")
	case path == stream || err != nil:
	case !info.Mode().IsRegular():
		return cli.Usagef("%s is not a regular file: specify a file, or - for standard output", path)
	case !s.force:
		return fmt.Errorf("%s exists: choose another name, or use --force to overwrite it", path)
	}
	a, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	var failed []*remote.Answer
	for began := time.Now(); ; {
		mayRepeat, err := s.backupFrom(ctx, a, path)
		outOfTime := s.Timeout > 0 && time.Since(began) >= s.Timeout
		if !mayRepeat || ctx.Err() != nil || outOfTime {
			return err
		}
		failed = append(failed, a)
		a = s.Another(ctx, failed)
		if a == nil {
			return fmt.Errorf("%w%s", err, remote.AdviceOnOthers(failed))
		}
		s.Notef("Warning: %v\nTrying %s instead.\n", err, a.URL)
	}
}

// target notes what has happened to the destination of a backup.
type target struct {
	w            io.Writer
	used, failed bool
}

func (t *target) Write(b []byte) (int, error) {
	n, err := t.w.Write(b)
	t.used = true
	t.failed = t.failed || err != nil
	return n, err
}

// backupFrom asks one member. mayRepeat says that the member has failed, and that nothing is left of the attempt.
func (s *session) backupFrom(ctx context.Context, a *remote.Answer, path string) (mayRepeat bool, err error) {
	if a.Differs() {
		s.Notef("The state of the member at %s differed from other members at the last comparison, "+
			"so this backup may not match their state.\n", a.URL.Host)
	}
	var about string
	download := func(w io.Writer) error {
		ctx, cancel, parameters := s.Limit(ctx)
		defer cancel()
		body, err := a.Send(ctx, "backup", parameters, nil)
		if err != nil {
			refusal, refused := errors.AsType[*admin.Error](err)
			mayRepeat = !refused || refusal.Code == admin.CodeUnavailable || refusal.Code == admin.CodeRefused
			return err
		}
		defer body.Close()
		to := &target{w: w}
		about, err = s.scan(io.TeeReader(body, to), "received")
		if errors.Is(err, io.ErrUnexpectedEOF) {
			err = fmt.Errorf(`the download was interrupted by the member or the network (%w): see "raftctl status", `+
				`and that member's logging output`, err)
		}
		partlyStreamed := path == stream && to.used
		mayRepeat = err != nil && !to.failed && !partlyStreamed
		return err
	}
	report := s.Printf
	if path == stream {
		report = s.Notef
		err = download(s.Out)
	} else {
		err = wholefile.Write(path, 0o600, download)
	}
	if err != nil {
		return mayRepeat, fmt.Errorf("backup from %s failed: %w", a.URL, err)
	}
	report("%s: %s\n", path, about)
	return false, nil
}

func (s *session) checkBackup(path string) error {
	in := s.In
	if path != stream {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	about, err := s.scan(in, "checked")
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	s.Printf("%s is intact: %s\n", path, about)
	return nil
}

var errNotBare = fmt.Errorf("%w. If it is a raw snapshot of the state machine, use --bare", errNoBackup)

// requireBackup checks that a stream begins like a backup. The member would take any other bytes for a bare state.
func requireBackup(r io.Reader) (io.Reader, error) {
	in := bufio.NewReader(r)
	const enoughToRecognize = 64 // bytes
	first, err := in.Peek(enoughToRecognize)
	if err != nil && err != io.EOF {
		return nil, err
	}
	b, err := snapshot.ReadBackup(io.Discard, bytes.NewReader(first))
	lacksHeader := b == nil && err == nil
	if lacksHeader && !isDatabase(in) {
		return nil, errNotBare
	}
	return in, nil
}

// source is what restore sends.
type source struct {
	io.Reader
	about string
	size  int64 // 0 if it is not known
}

// examine checks a file, so that the user learns what it holds before confirming. A pipe can be read only once,
// so the member checks all but its beginning.
func (s *session) examine(f *os.File) (source, error) {
	info, err := f.Stat()
	switch {
	case err != nil:
		return source{}, err
	case info.IsDir():
		return source{}, errors.New("this is a directory, not a backup file")
	case !info.Mode().IsRegular():
		return source{Reader: f, about: f.Name()}, nil
	}
	about, err := s.scan(namedLike(f, io.NewSectionReader(f, 0, info.Size())), "checked")
	if errors.Is(err, errNoBackup) && s.bare {
		about = "a raw snapshot of " + size(info.Size())
		err = nil
	} else if errors.Is(err, errNoBackup) {
		err = errNotBare
	}
	return source{f, fmt.Sprintf("%s (%s)", f.Name(), about), info.Size()}, err
}

func (s *session) restore(ctx context.Context, args []string) error {
	from := source{Reader: s.In, about: "the standard input"}
	if path := args[0]; path != stream {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		if from, err = s.examine(f); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	} else if !s.yes {
		return cli.Usagef("cannot ask for confirmation while reading the backup from standard input: confirm with --yes")
	}
	if from.size == 0 && !s.bare {
		var err error
		if from.Reader, err = requireBackup(from.Reader); err != nil {
			return fmt.Errorf("%s: %w", from.about, err)
		}
	}
	a, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	target := "cluster " + a.Cluster
	if a.Totals != nil {
		return cli.Usagef("the server is a multi-group Host: choose a group with --group")
	} else if a.Group != nil {
		target = fmt.Sprintf("group %d, %s,", *a.Group, target)
	}
	s.Notef("The state of %s at %s will be lost, and replaced by %s.\n", target, a.URL.Host, from.about)
	if err := s.confirm(ctx); err != nil {
		return err
	}
	p := s.StartProgress(from.progress)
	return s.post(ctx, a, "restore", io.TeeReader(from, p), p)
}

// progress describes a restore that has sent n bytes.
func (from source) progress(n int64) string {
	switch {
	case from.size == 0:
		return "sent " + size(n)
	case n < from.size:
		return fmt.Sprintf("sent %s of %s", size(n), size(from.size))
	}
	return fmt.Sprintf("sent %s; the members are restoring the backup", size(n))
}
