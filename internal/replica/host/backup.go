package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/sys/notify"
)

// Snapshot implements replica.Member.Snapshot.
func (m *Member) Snapshot(ctx context.Context) error { return m.afterRead(ctx, engine.CallSnapshot) }

// Verify implements replica.Member.Verify.
func (m *Member) Verify(ctx context.Context) error { return m.afterRead(ctx, engine.CallVerify) }

// afterRead makes a call when the machine has got all commands that were answered.
func (m *Member) afterRead(ctx context.Context, kind engine.CallKind) error {
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	return m.outcome(ctx, &engine.Call{Kind: kind, Done: make(chan struct{}, 1)})
}

// use keeps the member from being done until release is called. The returned context ends with the member, too.
func (m *Member) use(ctx context.Context) (_ context.Context, release func(), _ error) {
	m.host.mu.Lock()
	defer m.host.mu.Unlock()
	if m.err != nil {
		return nil, nil, m.err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	released := make(chan struct{})
	m.runner.Go(func() {
		select {
		case <-m.ended:
			cancel(m.err)
		case <-released:
		}
		<-released
	})
	return ctx, func() { cancel(nil); close(released) }, nil
}

// whyStopped returns why a context of Member.use has ended, or nil.
func (m *Member) whyStopped(ctx context.Context) error {
	if notify.IsClosed(m.ended) {
		return m.err
	}
	return m.whyEnded(ctx)
}

// Backup implements replica.Member.Backup.
func (m *Member) Backup(ctx context.Context, w io.Writer) error {
	err := m.backup(ctx, w)
	if private.In(err) != nil {
		m.group.Logger().Warn("taking a backup failed", "err", err)
	}
	return err
}

func (m *Member) backup(ctx context.Context, w io.Writer) error {
	ctx = impatient(ctx) // another member may have the state
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	status, _ := m.Status()
	ctx, release, err := m.use(ctx)
	if err != nil {
		return err
	}
	about := snapshot.Backup{Cluster: status.Cluster, Group: m.group.ID()}
	j, err := m.copyForBackup(ctx, &about)
	if err != nil {
		release()
		return err
	}
	// The pipe lets the member end, or restore a snapshot, while w blocks.
	from, to := io.Pipe()
	context.AfterFunc(ctx, func() { to.CloseWithError(m.whyStopped(ctx)) })
	go func() {
		if m.restoreWaitsFor(ctx, j) {
			to.CloseWithError(errBackupInterrupted)
		}
	}()
	written := make(chan struct{})
	go func() {
		defer close(written)
		defer release()
		err := snapshot.WriteBackup(to, about, j.WriteState)
		if err != nil && j.Interrupted() != nil {
			err = errBackupInterrupted
		}
		j.End(err)
		to.CloseWithError(err)
	}()
	defer from.Close() // w may panic
	err = copyBackup(ctx, io.MultiWriter(w, m.newProgress("writing a backup", 0)), from)
	from.CloseWithError(err)
	select {
	case <-written:
	case <-ctx.Done():
	}
	return err
}

var errBackupInterrupted = fmt.Errorf("%w, so this backup has failed: take another one", base.ErrReplaced)

// copyForBackup calls Snapshot, and notes the index and the time of that state. The caller must end the job.
func (m *Member) copyForBackup(ctx context.Context, about *snapshot.Backup) (j *runner.Job, failed error) {
	r := m.runner
	err := m.seeIntact(ctx, runner.ForOperator, func() {
		j, failed = r.BeginJob()
		if failed != nil {
			failed = errBackupInterrupted
			return
		}
		about.Index = r.Index()
		about.Diverged = m.group.MayBeWrong(about.Index)
		about.Taken = time.Now()
		failed = r.SnapshotFor(ctx, j)
		if failed != nil {
			j.End(failed)
		}
	})
	if failed != nil && ctx.Err() != nil {
		return nil, &waitError{cause: m.whyStopped(ctx), why: "the backup was waiting for the state machine's Snapshot or " +
			"Digest method to return"}
	} else if failed != nil {
		return nil, cmp.Or(m.whyStopped(ctx), failed)
	}
	return j, err
}

// A backup fails if the machine applies nothing for backupPatience while a restore passes through the log.
const backupPatience = time.Second

// restoreWaitsFor returns true as soon as a backup holds up a restore, or false when ctx ends. If Commit waits for a
// lock that the backup holds, the restore never gets as far as the gate. So this also watches the machine's progress.
func (m *Member) restoreWaitsFor(ctx context.Context, j *runner.Job) bool {
	ticker := time.NewTicker(backupPatience)
	defer ticker.Stop()
	for busy, applied := false, uint64(0); ; {
		select {
		case <-ctx.Done():
			return false
		case <-j.Interruption():
			return true
		case <-ticker.C:
		}
		status, _ := m.Status()
		wasBusy := busy
		busy = m.runner.Activity() != "" && (status.Restoring > 0 || m.restoring.Load() > 0)
		if wasBusy && busy && status.Applied == applied {
			return true
		}
		applied = status.Applied
	}
}

// progress counts the bytes of long work, and logs them every progressPause.
type progress struct {
	logger      *slog.Logger
	what        string
	done, total int64 // total is 0 if it is not known
	logged      time.Time
}

const progressPause = 5 * time.Second

func (m *Member) newProgress(what string, total int64) *progress {
	return &progress{logger: m.group.Logger(), what: what, total: total, logged: time.Now()}
}

func (p *progress) Write(b []byte) (int, error) {
	p.done += int64(len(b))
	if time.Since(p.logged) >= progressPause {
		p.logged = time.Now()
		if p.total > 0 {
			p.logger.Info(p.what, "bytes", p.done, "of", p.total)
		} else {
			p.logger.Info(p.what, "bytes", p.done)
		}
	}
	return len(b), nil
}

// copyBackup copies a backup. If ctx ends meanwhile, the error says which side took most of the time.
func copyBackup(ctx context.Context, w io.Writer, from io.Reader) error {
	began, writing := time.Now(), time.Duration(0)
	_, err := io.Copy(runner.WriterFunc(func(b []byte) (int, error) {
		at := time.Now()
		defer func() { writing += time.Since(at) }()
		return w.Write(b)
	}), from)
	switch {
	case ctx.Err() == nil || !errors.Is(err, ctx.Err()):
		return err
	case writing > time.Since(began)/2:
		return &waitError{cause: err, why: "the backup spent most of its time waiting for its writer (the " +
			"destination) to accept data"}
	}
	return &waitError{cause: err, why: "the backup spent most of its time waiting for the state machine to write its snapshot"}
}
