package host

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/restore"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/oserr"
)

// Restore implements replica.Member.Restore.
func (m *Member) Restore(ctx context.Context, r io.Reader, scratch runner.AnyMachine) error {
	var took time.Duration
	spool, remove, err := m.newSpool()
	if err == nil {
		defer remove()
		took, err = m.checkBackup(ctx, r, spool, scratch)
	}
	if oserr.NoRoom(err) {
		err = fmt.Errorf("%w: a restore needs free disk space of three times the state's size "+
			"on this member: %w", base.ErrFull, err)
	}
	if err != nil {
		return base.NoEffect(cmp.Or(m.whyStopped(ctx), err))
	}
	ctx = context.WithValue(ctx, slackKey{}, 4*took.Truncate(time.Second))
	m.restoring.Add(1)
	defer m.restoring.Add(-1)
	sizer := restore.NewSizer(m.host.cfg.Tick)
	steps := m.worker.NewRestoration(m.group, &spoolSource{
		ctx: ctx, member: m, spool: spool, sizer: sizer, buf: make([]byte, min(restore.MaxPiece, spool.Size()+1)),
	})
	for {
		switch p, ok := steps.Piece(); {
		case !ok:
			err = m.catchUp(ctx)
		case p.Last:
			err = m.sendLastPiece(ctx, p)
		default:
			err = m.sendPiece(ctx, p, sizer)
		}
		if over, outcome := steps.Advance(err); over {
			return outcome
		}
	}
}

// newSpool makes a spool that is removed when the member ends, at the latest: the caller's reader may block.
func (m *Member) newSpool() (_ *snapshot.Spool, remove func(), _ error) {
	running, release, err := m.use(context.Background())
	if err != nil {
		return nil, nil, err
	}
	spool, err := m.runner.Files().NewSpool()
	if err != nil {
		release()
		return nil, nil, err
	}
	remove = sync.OnceFunc(func() {
		_ = spool.Close() // if this fails, the next start deletes the file
		release()
	})
	context.AfterFunc(running, remove)
	return spool, remove, nil
}

// checkBackup copies the state in a backup to the spool, and lets the scratch machine restore it. It returns how long
// the machine has taken.
func (m *Member) checkBackup(ctx context.Context, r io.Reader, spool *snapshot.Spool, scratch runner.AnyMachine) (time.Duration, error) {
	watch := func(r io.Reader, what string, total int64) io.Reader {
		progress := m.newProgress(what, total)
		return io.TeeReader(r, runner.WriterFunc(func(b []byte) (int, error) {
			if err := m.whyStopped(ctx); err != nil {
				return 0, err
			}
			return progress.Write(b)
		}))
	}
	read := snapshot.ReadBackup
	if snapshot.AllowsRaw(ctx) {
		read = snapshot.ReadBackupOrRaw
	}
	about, err := read(spool, watch(r, "reading a backup", 0))
	if errors.Is(err, snapshot.ErrNoBackup) {
		return 0, fmt.Errorf("%w. If it is a raw snapshot of the state machine, use Member.RestoreRaw, the parameter "+
			"bare=true, or --bare of a raftctl that is as new as this member", err)
	} else if err != nil {
		return 0, err
	}
	if about != nil && about.Diverged && !engine.AllowsDiverged(ctx) {
		return 0, engine.ErrDivergedBackup
	}
	began := time.Now()
	state := bufio.NewReaderSize(watch(spool.Open(), "checking a backup", spool.Size()), 64<<10)
	err = runner.ReplaceState(scratch, max(1, cmp.Or(about, &snapshot.Backup{}).Index), 0, func() error { return private.Wrap(scratch.Restore(state)) })
	err = private.Reveal(err) // the caller owns both the input and this machine
	switch {
	case err == nil || m.whyStopped(ctx) != nil:
		return time.Since(began), m.whyStopped(ctx)
	case about == nil:
		return 0, fmt.Errorf("the input is not a backup, and the state machine also rejected it as a raw snapshot "+
			"(if the input is compressed, unpack it): %w", err)
	default:
		return 0, fmt.Errorf("the state machine failed to restore the state in this backup: %w", err)
	}
}

// spoolSource is the StateSource of a call of Restore.
type spoolSource struct {
	ctx    context.Context
	member *Member
	spool  *snapshot.Spool
	sizer  *restore.Sizer
	rest   io.Reader
	buf    []byte
}

func (s *spoolSource) Rewind() uint64 {
	s.rest = io.TeeReader(s.spool.Open(), s.member.newProgress("sending a backup to the members", s.spool.Size()))
	return max(1, rand.Uint64())
}

func (s *spoolSource) Next() ([]byte, error) {
	n, err := io.ReadFull(s.rest, s.buf[:min(len(s.buf), s.sizer.Size())])
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return nil, cmp.Or(s.member.whyStopped(s.ctx), err)
	}
	return s.buf[:n], nil
}

func (m *Member) sendPiece(ctx context.Context, p wire.Piece, sizer *restore.Sizer) error {
	c, began := engine.NewPiece(p), time.Now()
	if err := m.Do(ctx, c); err != nil {
		return err
	}
	sizer.Took(len(p.Data), time.Since(began))
	return c.Err
}

func (m *Member) sendLastPiece(ctx context.Context, p wire.Piece) error {
	c := engine.NewPiece(p)
	err := m.Do(ctx, c)
	if err == nil {
		return c.Err
	}
	if view, _ := m.now(); view.Leads.Restored != p.ID || !errors.Is(err, base.ErrDeposed) {
		return err
	}
	// This very restore has ended ctx, which is one of Leading. Only its deadline still counts.
	var late <-chan time.Time
	if deadline, has := ctx.Deadline(); has {
		late = time.After(time.Until(deadline))
	}
	select {
	case <-c.Done:
		return c.Err
	case <-late:
		return base.UnknownOutcome(&waitError{cause: context.DeadlineExceeded, why: m.explain()})
	}
}
