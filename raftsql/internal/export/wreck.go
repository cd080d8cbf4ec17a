package export

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/sqlitefile"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
)

// wreck gets the newest state out of one directory, whatever is damaged there.
type wreck struct {
	Report
	ctx    context.Context
	member string // its directory
	state  state
	log    *replica.Stored
	noLog  error // why log is nil
	unsure bool  // see pages.FlatSource.Unsure
	// changed is the index of the last transaction that the log has added.
	changed uint64
	// failure is an error of the export itself, which leaves the file in no defined state.
	failure error
}

func newWreck(ctx context.Context, dir string, out *os.File, flat *pages.Flat) *wreck {
	return &wreck{ctx: ctx, member: dir, state: state{dir: filepath.Join(dir, "sqlite"), out: out, flat: flat}}
}

func (w *wreck) version() uint64 { return w.state.flat.Track().Current.ID }

func (w *wreck) isAheadOf(other *wreck) bool {
	return w.Index > other.Index && w.version() != other.version()
}

func (w *wreck) read() error {
	err := replica.ReadStored(w.member, func(log *replica.Stored) error {
		w.log = log
		return w.build()
	})
	avoidable := errors.Is(err, raftlog.ErrLocked) || errors.Is(err, raftlog.ErrVersion) || errors.Is(err, fs.ErrPermission)
	if w.log != nil || avoidable {
		return err
	}
	w.noLog = err
	return w.build()
}

// build chooses the state to begin with.
func (w *wreck) build() error {
	source, err := pages.OpenFlatSource(w.state.dir)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return w.buildFrom(nil)
	case errors.Is(err, raft.ErrDataLoss), pages.IsIOError(err):
		return w.buildFromDamaged(err)
	case err != nil:
		return err
	}
	defer source.Close()
	return w.buildFrom(source)
}

func (w *wreck) buildFromDamaged(damage error) error {
	source, err := pages.OpenDamagedSource(w.state.dir, databaseSize)
	if err == nil {
		defer source.Close()
	}
	if err == nil && !source.Unsure {
		err = w.buildFrom(source)
		w.remark("The checkpoint file was corrupt; the export corrected the error by using the file's checksum.")
		return err
	}
	if failed := w.buildFrom(nil); failed == nil && (w.Whole() || source == nil) {
		w.remark("The database checkpoint is corrupt, so the exported file was made from the log.")
		return nil
	}
	if source == nil {
		return cmp.Or(w.failure, err)
	}
	w.unsure = true
	err = w.buildFrom(source)
	w.doubt("The exported file may be older than stated: %v.", damage)
	return err
}

// buildFrom applies the log to a checkpoint, which may be nil.
func (w *wreck) buildFrom(source *pages.FlatSource) error {
	s := &w.state
	if err := w.begin(source); errors.Is(err, raft.ErrDataLoss) {
		w.doubt("Rows may be wrong, and later transactions may be missing: %v.", err) // a file of version 0.4
		return nil
	} else if err != nil {
		return err
	}
	short := w.replay()
	if w.failure != nil {
		return w.failure
	}
	if _, err := os.Stat(s.dir); err != nil && s.Format != engine.Pages {
		return cmp.Or(w.noLog, s.errNoDatabase())
	}
	if short != nil && s.Format == engine.Blank {
		return short
	}
	if short = cmp.Or(short, s.calls.finish()); short != nil {
		w.doubt("Later transactions may be missing: %v.", short)
	}
	w.compareWithMark()
	return nil
}

func (w *wreck) begin(source *pages.FlatSource) error {
	s := &w.state
	w.Report = Report{}
	w.changed = 0
	s.forget()
	if source != nil {
		err := json.Unmarshal(source.Note, &s.note)
		if err != nil || source.Unsure && (s.Format != engine.Pages || s.Index == 0) {
			s.note = note{Format: engine.Pages}
			w.noLog = errors.New("the checkpoint's Raft log index is unreadable, so the log cannot be replayed")
		}
	}
	if s.Format == engine.Pages {
		return s.flat.Load(source)
	}
	if err := s.flat.Clear(); err != nil {
		return err
	}
	if _, err := os.Stat(s.dir); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return s.copyFormer()
}

// replay takes the whole log, like replica.Recover: another member may have answered its last transactions.
// It returns why the state may be incomplete.
func (w *wreck) replay() error {
	w.Index = w.state.Index
	w.Time = w.state.lastTransaction()
	if w.noLog != nil {
		return w.noLog
	}
	err := w.log.Replay(w.Index, wholeLog, w.restore, w.apply)
	w.Index = w.log.Reached()
	return err
}

func (w *wreck) restore(r io.Reader) error {
	w.failure = w.state.restore(r)
	w.Time = w.state.lastTransaction()
	return w.failure
}

func (w *wreck) apply(data []byte) error {
	before := w.version()
	err := w.state.apply(data)
	if w.version() != before {
		w.changed = w.log.Reached() + 1
		w.Time = w.state.lastTransaction()
	}
	w.failure = cmp.Or(err, w.ctx.Err())
	return w.failure
}

// applied returns the index in the commit mark, or 0 if that is lost.
func (w *wreck) applied() uint64 {
	index, _ := engine.ReadCommitMark(w.state.dir)
	return index
}

// compareWithMark also notices an older copy of the log, and a damaged last write that passes for a torn one.
func (w *wreck) compareWithMark() {
	committed := w.applied()
	switch {
	case committed > w.Index && w.Index > 0:
		w.doubt("The exported file lacks the entries %d to %d of the Raft log, which the member had applied.", w.Index+1, committed)
	case committed < w.changed && committed > 0:
		w.doubt("The exported file includes transactions after log entry %d, which may never have been committed.", committed)
	}
}

// databaseSize returns the size that the header of a SQLite file states, or 0 for any other block.
func databaseSize(block []byte) int64 {
	const atPageSize, atPages = 16, 28
	if !bytes.HasPrefix(block, []byte(sqlitefile.Magic)) {
		return 0
	}
	pageSize := int64(binary.BigEndian.Uint16(block[atPageSize:]))
	if pageSize == 1 {
		pageSize = 1 << 16
	}
	return pageSize * int64(binary.BigEndian.Uint32(block[atPages:]))
}
