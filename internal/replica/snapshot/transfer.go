package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"net"
	"path/filepath"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// A host that needs a snapshot connects to the host that has it, and asks for the file from an
// offset on. The other host answers with a SnapshotOffer, and then sends the bytes of the file.

const (
	// A receiver gives up after fetchAttempts attempts in a row without a new byte.
	fetchAttempts = 8
	// The pause between two attempts doubles from firstPause up to longestPause.
	firstPause   = 20 * time.Millisecond
	longestPause = time.Second
	copyPiece    = 256 << 10
)

// Serve sends a snapshot file on conn, except for the part that the receiver already has. checks is
// wire.Answer.Checked. The file has checksums too, but a wrong one there counts as damage to this member's disk.
func (d *Dir) Serve(conn net.Conn, req *wire.SnapshotRequest, checks bool) error {
	f, err := d.OpenToServe(req.Index, req.Term)
	if err != nil {
		return refuse(conn, req, err)
	}
	defer f.Close()
	r, err := newSnapshotReader(f)
	if err != nil {
		return refuse(conn, req, err)
	}
	offer := &wire.SnapshotOffer{Size: f.Size()}
	if req.Source == r.header.Source && req.Offset >= 0 && req.Offset <= offer.Size {
		offer.Offset = req.Offset
	}
	// If a read ends a transfer, the receiver asks for the same bytes again. It must not do so for ever.
	buf := make([]byte, copyPiece) // one buffer for all pieces: io.Copy would allocate one per piece
	if _, err := f.ReadAt(buf, offer.Offset); err != nil && err != io.EOF {
		return refuse(conn, req, err)
	}
	if err := wire.WriteGreeting(conn, wire.Answer{Snapshot: offer, Checked: checks}); err != nil {
		return err
	}
	var to io.Writer = conn
	if checks {
		to = &checked.Writer{To: conn}
	}
	if _, err := f.Seek(offer.Offset, io.SeekStart); err != nil {
		return err
	}
	for {
		n, err := f.Read(buf[:d.sending.piece(checked.MaxPiece)])
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := d.sending.wait(n, d.ended); err != nil {
			return err
		}
		if err := conn.SetDeadline(time.Now().Add(wire.SilenceTimeout)); err != nil {
			return err
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return err
		}
	}
}

// refuse answers a request for a file that cannot be sent. After a refusal, the member offers another snapshot.
// Without an answer, the receiver tries again.
func refuse(conn net.Conn, req *wire.SnapshotRequest, err error) error {
	cause, why := base.CauseRefused, fmt.Sprintf("the snapshot at index %d cannot be read", req.Index)
	switch {
	case oserr.NoDescriptors(err), errors.Is(err, fs.ErrClosed): // a closed file was just replaced
		return err
	case errors.Is(err, fs.ErrNotExist):
		why = fmt.Sprintf("no snapshot at index %d", req.Index)
	case errors.Is(err, base.ErrSnapshotCorrupt):
		cause, why = base.CauseCorrupt, "the snapshot is corrupt"
	}
	return errors.Join(err, wire.WriteGreeting(conn, wire.Answer{Cause: string(cause), Refused: why}))
}

// Dial connects to the host that has a snapshot, and exchanges greetings.
type Dial func(context.Context, *wire.SnapshotRequest) (net.Conn, *wire.Answer, error)

// Fetch receives the file of a snapshot from the host `from`, and returns a description of it.
func (d *Dir) Fetch(ctx context.Context, wanted *base.SnapshotInfo, from uint64, dial Dial, logger *slog.Logger) (*base.SnapshotInfo, error) {
	return (&fetcher{files: d, dial: dial, logger: logger, from: from, wanted: wanted}).run(ctx)
}

// fetcher receives the file of one snapshot from one host.
type fetcher struct {
	files  *Dir
	dial   Dial
	logger *slog.Logger
	from   uint64
	wanted *base.SnapshotInfo
}

// run receives the file and returns a description of it. After a broken connection it continues
// where it stopped. It also uses the bytes that an earlier run has received. If the disk fails, run
// deletes the file and gives up.
func (f *fetcher) run(ctx context.Context) (*base.SnapshotInfo, error) {
	partial := &partialFile{fs: f.files.fs, name: f.files.Name(f.wanted.Index, f.wanted.Term) + PartialSuffix}
	err := f.files.removeParts(partial.name) // the leader has moved on, so they can never be completed
	if err == nil || oserr.InUse(err) {
		partial.file, err = f.files.create(partial.name)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrSnapshotNotStored, err)
	}
	err = partial.resume(ctx)
	if err == nil {
		err = f.receive(ctx, partial)
	}
	if err == nil {
		err = partial.sync()
	}
	// Close before accept: Windows cannot rename an open file.
	if err := cmp.Or(partial.close(), err); err != nil {
		return nil, err
	}
	return f.files.Accept(partial.name, f.wanted)
}

// receive connects again and again until the file is complete.
func (f *fetcher) receive(ctx context.Context, partial *partialFile) error {
	pause := firstPause
	for attempt := 1; ; attempt++ {
		got, err := f.try(ctx, partial)
		if err == nil {
			return nil
		}
		if got > 0 {
			attempt, pause = 0, firstPause
		}
		if partial.err != nil || errors.Is(err, wire.ErrRefused) || attempt >= fetchAttempts {
			return err
		}
		f.logger.Debug("retrying a failed snapshot download", "index", f.wanted.Index, "err", err)
		if notify.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
		pause = min(2*pause, longestPause)
	}
}

// Accept checks that a received file contains the wanted snapshot. If so, accept gives the file its
// final name, and otherwise deletes it. The file is already durable.
func (d *Dir) Accept(partial string, wanted *base.SnapshotInfo) (*base.SnapshotInfo, error) {
	info, err := d.check(partial)
	if err != nil && !errors.Is(err, base.ErrSnapshotCorrupt) {
		return nil, fmt.Errorf("%w: %w", base.ErrSnapshotNotStored, err) // the next transfer resumes the file
	}
	if err == nil && (info.Index != wanted.Index || info.Term != wanted.Term) {
		err = fmt.Errorf("%w: the received snapshot (index %d) does not have the "+
			"requested index and term", base.ErrSnapshotCorrupt, info.Index)
	}
	if err == nil && info.Stateless {
		err = fmt.Errorf("%w: the received file holds no state machine data", base.ErrSnapshotCorrupt)
	}
	if err != nil {
		return nil, errors.Join(err, d.fs.Remove(partial))
	}
	return info, d.publish(partial, d.Name(wanted.Index, wanted.Term))
}

// try opens a connection and receives the missing bytes. It returns the number of bytes that have
// arrived.
func (f *fetcher) try(ctx context.Context, partial *partialFile) (got int64, err error) {
	req := &wire.SnapshotRequest{Group: f.files.group, Index: f.wanted.Index, Term: f.wanted.Term}
	if r, err := newSnapshotReader(io.NewSectionReader(partial.file, 0, partial.size)); err == nil {
		req.Source, req.Offset = r.header.Source, partial.size
	}
	conn, answer, err := f.dial(ctx, req)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	offer := answer.Snapshot
	usable := offer != nil && (offer.Offset == 0 || offer.Offset == req.Offset)
	if !usable {
		return 0, fmt.Errorf("replica: snapshot download failed: member %d offers no snapshot, or sends the "+
			"snapshot from a different byte offset than requested", f.from)
	}
	if offer.Offset == 0 {
		if err := partial.restart(); err != nil {
			return 0, err
		}
	}
	w := &steadyWriter{w: pacedWriter{Writer: partial, pacer: f.files.writing, ended: f.files.ended}, sync: partial.sync}
	buf := make([]byte, copyPiece)
	for left := offer.Size - offer.Offset; left > 0; {
		if err := conn.SetDeadline(time.Now().Add(wire.SilenceTimeout)); err != nil {
			return got, err
		}
		n, err := conn.Read(buf[:min(left, int64(f.files.writing.piece(copyPiece)))])
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return got, err
			}
		}
		got += int64(n)
		left -= int64(n)
		if err != nil && left > 0 {
			return got, err
		}
	}
	return got, nil
}

// Discard deletes a received file that was not installed. If that fails, a later KeepOnly tries again.
func (d *Dir) Discard(info *base.SnapshotInfo) {
	d.mu.Lock()
	defer d.mu.Unlock()
	_ = d.remove(d.Name(info.Index, info.Term))
}

// RemoveUninstalled discards the files that a crash has kept from being installed. Call it before the member runs.
func (d *Dir) RemoveUninstalled(log *raftlog.Group) {
	names, _ := d.List(Suffix) // they only take room
	for _, name := range names {
		var info base.SnapshotInfo
		if _, err := fmt.Sscanf(filepath.Base(name), "%x-%x", &info.Index, &info.Term); err != nil {
			continue
		}
		term, err := log.Term(info.Index)
		otherTerm := err == nil && term != info.Term
		outsideLog := errors.Is(err, raft.ErrUnavailable) || errors.Is(err, raft.ErrCompacted)
		if otherTerm || outsideLog {
			d.Discard(&info)
		}
	}
}

// RemoveParts deletes the files whose transfer was not completed.
func (d *Dir) RemoveParts() error { return d.removeParts("") }

func (d *Dir) removeParts(except string) error {
	names, err := d.List(PartialSuffix)
	for _, name := range names {
		if name == except {
			continue
		}
		if failed := d.fs.Remove(name); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// partialFile is a snapshot file that is being received.
//
// Linux reports a failed sync only once. It keeps the data in its cache, but never writes them. So
// after a failure, neither a later sync nor a read shows what the disk holds.
type partialFile struct {
	fs   raftlog.FS
	name string
	file raftlog.File // nil if restart has failed
	size int64        // the number of bytes that count as received; Write continues here
	err  error        // the first failure of the disk
}

func (p *partialFile) open() error {
	file, err := p.fs.Open(p.name, true)
	if err == nil {
		p.file, p.size = file, 0
	}
	return err
}

// note records a failure of the disk. It returns the first failure, or nil.
func (p *partialFile) note(err error) error {
	p.err = cmp.Or(p.err, err)
	return p.err
}

// Write implements io.Writer.
func (p *partialFile) Write(b []byte) (int, error) {
	n, err := p.file.WriteAt(b, p.size)
	p.size += int64(n)
	return n, p.note(err)
}

func (p *partialFile) sync() error { return p.note(p.file.Sync()) }

// resume takes over the bytes of an earlier run. Their sync may have failed, so it writes them again.
// It stops at the first block that is not intact: a power failure leaves holes, which must not count
// as damage to the sender's file.
func (p *partialFile) resume(ctx context.Context) error {
	old := &stoppingReader{Reader: io.NewSectionReader(p.file, 0, math.MaxInt64), stopped: ctx.Err}
	intact := int64(0)
	r, err := newSnapshotReader(io.TeeReader(old, &steadyWriter{w: p, sync: p.sync}))
	for ; err == nil && p.err == nil; err = r.next() {
		intact = p.size
	}
	p.size = intact
	return cmp.Or(p.err, context.Cause(ctx))
}

// restart makes the file empty.
func (p *partialFile) restart() error {
	if size, err := p.file.Size(); err != nil || size == 0 {
		return p.note(err)
	}
	err := errors.Join(p.file.Close(), p.fs.Remove(p.name))
	p.file = nil
	if err == nil {
		err = p.open()
	}
	return p.note(err)
}

// close closes the file. If the disk has failed, close deletes the file and returns that failure.
func (p *partialFile) close() error {
	if p.file != nil {
		closeErr := p.file.Close()
		p.err = cmp.Or(p.err, closeErr)
	}
	if p.err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", base.ErrSnapshotNotStored, errors.Join(p.err, p.fs.Remove(p.name)))
}
