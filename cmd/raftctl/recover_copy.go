package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/raft/raft/internal/replica/offline"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// copyBeforeRecovery copies a data directory beside itself. Until the copy is durable, its name ends in ".partial".
func (s *session) copyBeforeRecovery(ctx context.Context, dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	release, err := offline.Hold(dir)
	if err != nil {
		return err
	}
	defer release()
	if err := s.removePartialCopies(dir); err != nil {
		return err
	}
	target := unusedName(dir + ".before-recovery-" + timestamp(time.Now()))
	partial, err := os.MkdirTemp(filepath.Dir(target), filepath.Base(target)+".*.partial")
	if err != nil {
		return err
	}
	p := s.StartProgress(func(n int64) string { return "copied " + size(n) })
	err = copier{ctx: ctx, progress: p, skip: offline.LockPath(dir)}.copyEntries(dir, partial)
	p.End()
	if err == nil {
		err = oserr.RetryInUse(func() error { return os.Rename(partial, target) })
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(partial))
	}
	if err := raftlog.OS().SyncDir(filepath.Dir(target)); err != nil {
		return err
	}
	s.Printf("%s was copied to %s.\n", dir, target)
	return nil
}

// removePartialCopies frees the space that killed runs have left. The caller holds dir, so no other run is copying it.
func (s *session) removePartialCopies(dir string) error {
	partial := regexp.MustCompile(`^` + regexp.QuoteMeta(filepath.Base(dir)) + `\.before-recovery-\d{8}T\d{6}Z(-\d+)?\.\d+\.partial$`)
	entries, err := os.ReadDir(filepath.Dir(dir))
	for _, e := range entries {
		if path := filepath.Join(filepath.Dir(dir), e.Name()); partial.MatchString(e.Name()) && os.RemoveAll(path) == nil {
			s.Printf("%s was left over from an interrupted copy, and was deleted.\n", path)
		}
	}
	return err
}

// copier makes durable copies. It follows symbolic links, or the copy would share its log with the original.
type copier struct {
	ctx      context.Context
	progress io.Writer
	skip     string // the lock file, which Windows lets no one else open
}

func (c copier) copyEntries(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := c.copy(filepath.Join(from, e.Name()), filepath.Join(to, e.Name())); err != nil {
			return err
		}
	}
	return raftlog.OS().SyncDir(to)
}

func (c copier) copy(from, to string) error {
	if from == c.skip || filepath.Base(from) == lostAndFound {
		return nil
	}
	info, err := os.Stat(from)
	switch {
	case err != nil:
		return err
	case info.Mode().IsRegular():
		return c.copyFile(from, to, info.Mode().Perm())
	case !info.IsDir():
		return nil // a socket or a pipe holds no data
	}
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	return c.copyEntries(from, to)
}

func (c copier) copyFile(from, to string, mode fs.FileMode) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	const piece = 16 << 20 // between two checks for an interrupt
	for err == nil {
		if _, err = io.CopyN(io.MultiWriter(out, c.progress), in, piece); c.ctx.Err() != nil {
			err = fmt.Errorf("the copy was interrupted: %w", c.ctx.Err())
		}
	}
	if err == io.EOF {
		err = out.Sync()
	}
	return errors.Join(err, out.Close())
}
