package archive

import (
	"cmp"
	"context"
	"time"

	"github.com/raft/raft/raftsql/internal/engine"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/internal/pages"
)

// frozen is the database at one place.
type frozen struct {
	history.Object
	file   *pages.File
	cursor engine.Cursor
}

func (a *archiver) freeze(ctx context.Context, chain history.Chain) (*frozen, error) {
	asked := a.db.WallClock().UnixNano()
	file, c, err := a.db.Freeze(ctx)
	if err != nil {
		return nil, err
	}
	at := cmp.Or(c.State.Clock, asked)
	o := history.Object{Chain: chain, Kind: history.Base, From: placeOf(c), To: placeOf(c), First: asked, Last: at, Until: a.until(at, asked), Size: c.Track.Current.Size}
	return &frozen{Object: o, file: file, cursor: c}, nil
}

// until limits how much of a later hole a wrong clock could hide.
func (a *archiver) until(changed, checked int64) int64 {
	if checked < changed || time.Duration(checked-changed) > a.Every+10*time.Second {
		return changed
	}
	return checked
}

func placeOf(c engine.Cursor) history.Place {
	return history.Place{Index: c.Token.Index(), Version: c.Track.Current.ID}
}

// early is the database at the first attempt to resume. With it, a slow store costs no moments.
type early struct {
	*frozen
	// expiry releases the file, because its blocks take room.
	expiry *time.Timer
	// wiped says that wipeBeforeFirst has run.
	wiped bool
}

func (a *archiver) freezeEarly(ctx context.Context) error {
	if a.early != nil {
		return nil
	}
	f, err := a.freeze(ctx, history.Chain{})
	if err == nil {
		a.early = &early{frozen: f, expiry: time.AfterFunc(time.Minute, f.file.Release)}
	}
	return err
}

// takeEarly returns the present state if the early one is gone, or is behind the archive.
func (a *archiver) takeEarly(ctx context.Context, chain history.Chain) (*frozen, error) {
	if a.early.To.Index > a.headIndex {
		if kept := a.early.expiry.Stop(); kept {
			a.early.Chain = chain
			return a.early.frozen, nil
		}
	}
	return a.freeze(ctx, chain)
}

func (a *archiver) dropEarly() {
	if a.early == nil {
		return
	}
	if kept := a.early.expiry.Stop(); kept {
		a.early.file.Release()
	}
	a.early = nil
}
