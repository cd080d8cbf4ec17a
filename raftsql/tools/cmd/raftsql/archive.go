package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/tools/s3"
)

const (
	aboutStore = `STORE is a directory, or s3://bucket/prefix. For S3, set AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY and AWS_REGION, or AWS_PROFILE. For services other than
Amazon's, also set AWS_ENDPOINT_URL`
	aboutInit = `Members upload only to a directory that is initialized, or that already holds an archive.
So a missing mount does not send the archive to their own disks. Run this command once,
as the members' user, while the file system is mounted. Do not run it at each start.
It creates the directory if needed, and changes nothing in an existing archive or in S3.

`
	aboutList = `A "span" row is a time range that can be extracted; a "hole" row is a gap between spans.
With --at, the command also lists database changes around that time: the nearest, the
largest and the most unusual. To undo a change, pass the time in its JUST BEFORE column
to "raftsql archive extract --at".

`
	aboutCheck = `The exit status is 1 if an archive object is corrupt, or if the newest database state is
lost or ambiguous. It is 4 if the earlier history has gaps, such as from a lost object.

`
	aboutExtract = `Writes the database as of --at (default: the newest state) to FILE, which you can pass
to "raftctl restore". If the histories of several clusters cover that time, the error
lists their names: choose one with --chain.

`
)

type archiveOptions struct {
	at        time.Time // or zero
	within    time.Duration
	onlyTable string
	chain     string
}

func (o *archiveOptions) define(set *flag.FlagSet) {
	set.Func("at", "the point in `TIME` to extract, or to list changes around", func(text string) (err error) {
		o.at, err = parseMoment(text, time.Now())
		return err
	})
	set.Func("within", "list changes this `long` before and after --at (default 5m)", cmdline.PositiveDuration(&o.within))
	set.StringVar(&o.chain, "chain", "", "use only the cluster history (chain or branch) with this `name`")
	set.StringVar(&o.onlyTable, "table", "", "show only changes of the table with this `name`")
}

func (s *session) unknownOfArchive(_ context.Context, args []string) error {
	return cli.Usagef("archive has no command %q: choose init, list, check or extract", args[0])
}

func (s *session) initArchive(ctx context.Context, args []string) error {
	place := strings.TrimPrefix(args[0], "file://")
	if strings.Contains(place, "://") {
		if _, err := s3.Open(ctx, place); err != nil {
			return err
		}
		s.Printf("A store in S3 needs no initialization.\n")
		return nil
	}
	if err := archive.Init(place); err != nil {
		return err
	}
	s.Printf("Members can now archive to %s.\n", place)
	return nil
}

func openStore(ctx context.Context, place string) (archive.Store, error) {
	place = strings.TrimPrefix(place, "file://")
	if strings.Contains(place, "://") {
		return s3.Open(ctx, place)
	}
	if _, err := os.Stat(place); err != nil {
		return nil, fmt.Errorf("%w: name the directory of the archive, or s3://bucket/prefix", err)
	}
	return archive.Dir(place), nil
}

// opener lists a store, or a part of it.
type opener func(context.Context, history.Store) (*history.Archive, error)

// openArchive lists a store, and says how --at was understood.
func (s *session) openArchive(ctx context.Context, place string, open opener) (*history.Archive, error) {
	if !s.at.IsZero() {
		s.Notef("Understood the time as %s (%s).\n", s.at.Format(time.RFC3339Nano), s.at.Format("Monday, zone MST"))
	}
	store, err := openStore(ctx, place)
	if err != nil {
		return nil, err
	}
	progress := s.StartProgress(func(int64) string { return "listing the archive" })
	defer progress.End()
	a, err := open(ctx, store)
	if err != nil {
		return nil, err
	}
	a.Chosen = strings.TrimSuffix(s.chain, "/")
	if now := time.Now(); s.at.After(now) && s.at.After(latest(a)) { // the clock of a member may be ahead
		return nil, cli.Usagef("the --at time is %v in the future: check the date and the time zone, "+
			"or leave out --at", s.at.Sub(now).Round(time.Second))
	}
	return a, nil
}

// latest returns the last time that an archive knows of.
func latest(a *history.Archive) time.Time {
	var last int64
	for _, l := range a.Lines {
		for _, o := range l {
			last = max(last, o.First, o.Last, o.Until)
		}
	}
	return time.Unix(0, last)
}

func (s *session) list(ctx context.Context, args []string) error {
	filters := s.within != 0 || s.onlyTable != ""
	if s.at.IsZero() && filters {
		return cli.Usagef(`--within and --table need a time, such as --at now`)
	}
	a, err := s.openArchive(ctx, args[0], history.Open)
	if err != nil {
		return err
	}
	if _, err := s.printSpans(ctx, a); err != nil {
		return err
	}
	if _, err := a.Newest(ctx); err != nil {
		s.Notef("Warning: %v\n", err)
	}
	if s.at.IsZero() {
		s.Notef("To see changes, add a time, such as --at \"10m ago\".\n")
		return nil
	}
	return s.listChanges(ctx, a)
}

func (s *session) extract(ctx context.Context, args []string) error {
	a, err := s.openArchive(ctx, args[0], func(ctx context.Context, store history.Store) (*history.Archive, error) {
		return history.OpenFor(ctx, store, s.at)
	})
	if err != nil {
		return err
	}
	progress := s.countBytes("wrote")
	a.Progress = progress.Set
	got, err := a.Extract(ctx, s.at, args[1])
	progress.End()
	if err != nil && ctx.Err() != nil {
		return errNoFile
	} else if err != nil {
		return err
	}
	s.Printf("Wrote %s. Its last change is from %s (%s).\n", args[1], stamp(got), age(got))
	if s.at.IsZero() || s.at.After(latest(a)) {
		s.Notef("The archive ends there: any later changes to the database have not been archived.\n")
	}
	s.noteFlaws(a)
	return nil
}

func age(t time.Time) string {
	since := time.Since(t).Round(time.Second)
	if since < 0 {
		return "ahead of this computer's clock"
	}
	return "age " + since.String()
}

func (s *session) noteFlaws(a *history.Archive) {
	if len(a.Bad) > 0 {
		s.Notef("Warning: missing, corrupt or unreadable archive objects were skipped. Run \"raftsql archive check\".\n")
	}
}

func (s *session) check(ctx context.Context, args []string) error {
	a, err := s.openArchive(ctx, args[0], history.Open)
	if err != nil {
		return err
	}
	var flaws []*history.Flaw
	progress := s.countBytes("checked")
	a.Progress = progress.Set
	err = a.Check(ctx, func(f *history.Flaw) { flaws = append(flaws, f) })
	progress.End()
	if err != nil {
		return err
	}
	// An object may have expired since the listing. If it was needed, a new listing has a hole.
	if slices.ContainsFunc(flaws, isGone) {
		fresh, err := s.openArchive(ctx, args[0], history.Open)
		if err != nil {
			return err
		}
		a.Lines = fresh.Lines
		flaws = slices.DeleteFunc(flaws, isGone)
	}
	for _, flaw := range flaws {
		s.Printf("%v\n", flaw)
	}
	all, err := s.printSpans(ctx, a)
	if err != nil {
		return err
	}
	switch newest, err := a.Newest(ctx); {
	case err != nil:
		return err
	case newest.Route(newest[len(newest)-1].To, a.Bad) == nil:
		return errors.New("the newest state cannot be extracted from the archive: take a backup now, " +
			"then check the archive store and \"raftctl status\"")
	case len(flaws) > 0:
		return errors.New("the archive has corrupt or unreadable objects: check the store. " +
			"The time spans listed above can still be extracted")
	case slices.ContainsFunc(all, func(p period) bool { return p.hole }):
		return &cli.Exit{Status: cli.ExitWarning, Text: "the archive has gaps: objects are missing, or were never uploaded. " +
			"The time spans listed above can be extracted"}
	}
	s.Printf("The archive is intact.\n")
	return nil
}

func isGone(f *history.Flaw) bool { return errors.Is(f.Cause, fs.ErrNotExist) }
