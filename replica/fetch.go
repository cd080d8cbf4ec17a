package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"time"
)

// A host that needs a snapshot connects to the host that has it, and asks for the file from an
// offset on. The other host answers with a snapshotOffer, and then sends the bytes of the file.

type snapshotRequest struct {
	Group, Index, Term uint64
	// The receiver already has the first Offset bytes of a file. Source identifies that file: it is
	// the Source in the file's header.
	Source string
	Offset int64
}

// snapshotOffer says which bytes follow: from Offset to the end of a file of Size bytes. If the
// receiver has a part of another file, Offset is 0, and the transfer starts from the beginning.
type snapshotOffer struct{ Offset, Size int64 }

const (
	// A receiver gives up after fetchAttempts attempts in a row without a new byte.
	fetchAttempts = 8
	copyPiece     = 256 << 10
)

// serve sends a snapshot file on conn, except for the part that the receiver already has.
func (d *snapshotDir) serve(conn net.Conn, req *snapshotRequest) error {
	f, err := d.open(d.name(req.Index, req.Term))
	if err != nil {
		return errors.Join(err, writeGreeting(conn, greetingAnswer{Refused: fmt.Sprintf("no snapshot at %d", req.Index)}))
	}
	defer f.Close()
	r, err := newSnapshotReader(f)
	if err != nil {
		return errors.Join(err, writeGreeting(conn, greetingAnswer{Refused: "the snapshot is damaged"}))
	}
	offer := &snapshotOffer{Size: f.Size()}
	if req.Source == r.header.Source && req.Offset >= 0 && req.Offset <= offer.Size {
		offer.Offset = req.Offset
	}
	if err := writeGreeting(conn, greetingAnswer{Snapshot: offer}); err != nil {
		return err
	}
	if _, err := f.Seek(offer.Offset, io.SeekStart); err != nil {
		return err
	}
	buf := make([]byte, copyPiece) // one buffer for all pieces: io.Copy would allocate one per piece
	for {
		n, err := f.Read(buf[:d.sending.piece(copyPiece)])
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := d.sending.wait(n, d.ended); err != nil {
			return err
		}
		if err := conn.SetDeadline(time.Now().Add(silenceTimeout)); err != nil {
			return err
		}
		if _, err := conn.Write(buf[:n]); err != nil {
			return err
		}
	}
}

// fetcher receives the file of one snapshot from one host.
type fetcher struct {
	files   *snapshotDir
	dialer  *dialer
	logger  *slog.Logger
	from    uint64
	address func(host uint64) string
	wanted  *snapshotInfo
}

// run receives the file and returns a description of it. After a broken connection it continues
// where it stopped. It also uses the bytes that an earlier run has received.
func (f *fetcher) run(ctx context.Context) (*snapshotInfo, error) {
	if err := f.files.make(); err != nil {
		return nil, err
	}
	name := f.files.name(f.wanted.Index, f.wanted.Term)
	partial, err := os.OpenFile(name+partialSuffix, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	defer partial.Close()
	pause := minPause
	for attempt := 1; ; attempt++ {
		got, err := f.try(ctx, partial)
		if err == nil {
			break
		}
		if got > 0 {
			attempt, pause = 0, minPause
		}
		if errors.Is(err, errRefused) || attempt >= fetchAttempts {
			return nil, err
		}
		f.logger.Debug("receiving a snapshot again", "index", f.wanted.Index, "err", err)
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(pause):
		}
		pause = min(2*pause, maxPause)
	}
	if err := partial.Sync(); err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	return f.files.accept(partial.Name(), f.wanted)
}

// accept checks that a received file contains the wanted snapshot. If so, accept gives the file its
// final name, and otherwise deletes it. The file is already durable.
func (d *snapshotDir) accept(partial string, wanted *snapshotInfo) (*snapshotInfo, error) {
	info, err := d.check(partial)
	if err == nil && (info.Index != wanted.Index || info.Term != wanted.Term) {
		err = fmt.Errorf("%w: it is the snapshot at %d", errSnapshotDamaged, info.Index)
	}
	if err == nil && info.stateless {
		err = fmt.Errorf("%w: it holds no state", errSnapshotDamaged)
	}
	if err != nil {
		return nil, errors.Join(err, d.fs.Remove(partial))
	}
	return info, d.publish(partial, d.name(wanted.Index, wanted.Term))
}

// try opens a connection and receives the missing bytes. It returns the number of bytes that have
// arrived.
func (f *fetcher) try(ctx context.Context, partial *os.File) (got int64, err error) {
	req := &snapshotRequest{Group: f.files.group, Index: f.wanted.Index, Term: f.wanted.Term}
	if _, err := partial.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	if r, err := newSnapshotReader(partial); err == nil {
		req.Source = r.header.Source
		if req.Offset, err = partial.Seek(0, io.SeekEnd); err != nil {
			return 0, err
		}
	}
	conn, answer, err := f.dialer.dial(ctx, f.from, f.address(f.from), greeting{Purpose: purposeSnapshot, Snapshot: req})
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	offer := answer.Snapshot
	if offer == nil || offer.Offset != 0 && offer.Offset != req.Offset {
		return 0, fmt.Errorf("replica: member %d offers no snapshot, or another part than requested", f.from)
	}
	if err := partial.Truncate(offer.Offset); err != nil {
		return 0, err
	}
	if _, err := partial.Seek(offer.Offset, io.SeekStart); err != nil {
		return 0, err
	}
	w := &steadyWriter{w: pacedWriter{Writer: partial, pacer: f.files.writing, ended: f.files.ended}, sync: partial.Sync}
	buf := make([]byte, copyPiece)
	for left := offer.Size - offer.Offset; left > 0; {
		if err := conn.SetDeadline(time.Now().Add(silenceTimeout)); err != nil {
			return got, err
		}
		n, err := conn.Read(buf[:min(left, int64(f.files.writing.piece(copyPiece)))])
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return got, err
			}
		}
		got, left = got+int64(n), left-int64(n)
		if err != nil && left > 0 {
			return got, err
		}
	}
	return got, nil
}
