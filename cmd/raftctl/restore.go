package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/remote"
	"github.com/raft/raft/internal/replica/snapshot"
)

var errNotBare = fmt.Errorf("%w. If it is a raw snapshot of the state machine, use --bare", snapshot.ErrNoBackup)

var errDivergedBackup = errors.New("the backup is from a member that may have diverged: " +
	"if you have checked that its state is the right one, restore it with --diverged")

// requireBackup checks that a stream begins like a backup. A member of 0.14 would take any other bytes for a raw snapshot.
func requireBackup(r io.Reader) (io.Reader, error) {
	in := bufio.NewReader(r)
	const enoughToRecognize = 64 // bytes
	first, err := in.Peek(enoughToRecognize)
	if err != nil && err != io.EOF {
		return nil, err
	}
	_, err = snapshot.ReadBackup(io.Discard, bytes.NewReader(first))
	if errors.Is(err, snapshot.ErrNoBackup) && !isDatabase(in) {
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
	checked, err := s.scan(namedLike(f, io.NewSectionReader(f, 0, info.Size())), "checked")
	about := checked.String()
	if errors.Is(err, snapshot.ErrNoBackup) && s.bare {
		about = "a raw snapshot of " + size(info.Size())
		err = nil
	} else if errors.Is(err, snapshot.ErrNoBackup) {
		err = errNotBare
	} else if err == nil && checked.diverged && !s.diverged {
		err = errDivergedBackup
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
		return errChooseGroup
	} else if a.Group != nil {
		target = fmt.Sprintf("group %d, %s,", *a.Group, target)
	}
	s.Notef("The state of %s at %s will be lost, and replaced by %s.\n", target, a.URL.Host, from.about)
	if !s.yes { // a script keeps its own backups
		if err := s.confirmRestore(ctx, func() (string, error) { return s.savePresentState(ctx, a) }); err != nil {
			return err
		}
	}
	p := s.StartProgress(from.progress)
	parameters := url.Values{}
	if s.bare {
		parameters.Set("bare", "true")
	}
	if s.diverged {
		parameters.Set("diverged", "true")
	}
	return s.post(ctx, a, "restore", parameters, io.TeeReader(from, p), p)
}

// confirmRestore returns nil if the user has confirmed the restore, and either the present state is saved, or the user
// has confirmed again without that.
func (s *session) confirmRestore(ctx context.Context, save func() (path string, _ error)) error {
	if err := s.confirm(ctx); err != nil {
		return err
	}
	s.Notef("Saving the present state.\n")
	path, err := save()
	switch {
	case ctx.Err() != nil:
		return errors.New("nothing was changed, because the command was interrupted before the restore began")
	case err == nil:
		s.Notef("The present state is saved in %s. Restore that file to return to it. It lacks any later command of a client.\n", path)
		return nil
	}
	s.Notef("The present state could not be saved: %v\n"+
		"If you continue, the restore cannot be undone. To keep the state, do not continue, and correct the cause, "+
		"or stop the members and copy their data directories.\n", err)
	return s.confirmWith(ctx, "discard") // a second yes may have been typed during the save, before this warning
}

// savePresentState takes a backup into the working directory, and returns its absolute path.
func (s *session) savePresentState(ctx context.Context, a *remote.Answer) (string, error) {
	prefix, err := filepath.Abs("before-restore-" + timestamp(time.Now()))
	if err != nil {
		return "", err
	}
	taken, err := s.takeBackup(ctx, a, namedByContent(prefix, func(*os.File) {}, func(_ contents, sum string) (string, error) {
		return prefix + "-" + sum + ".backup", nil
	}))
	return taken.path, err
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
