package archive

import (
	"context"

	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/internal/pages"
)

// wipe keeps deleted rows out of the next base, and releases the view. After a failure, that base is still better than none.
func (a *archiver) wipe(ctx context.Context, view *pages.View) (hadRemains bool) {
	hadRemains, err := a.db.Wipe(ctx, view)
	if err != nil && ctx.Err() == nil {
		a.db.Log.Info("the archive's next full copy of the database may hold remains of deleted rows; "+
			"the copy after it tries again to leave them out", "cause", err)
	}
	return hadRemains
}

// wipeBeforeFirst replaces the early state if that has deleted rows, and would begin the archive. If the archive has a
// history, the time for that would leave a gap in it.
func (a *archiver) wipeBeforeFirst(ctx context.Context, chain history.Chain) error {
	if begins := chain.Number == 1 && a.headIndex == 0; !begins || a.early.wiped {
		return nil
	}
	view := a.early.file.Current.CloneIfOpen()
	if view == nil { // it has expired
		var err error
		if view, _, err = a.db.Local(); err != nil {
			return err
		}
	}
	if hadRemains := a.wipe(ctx, view); hadRemains {
		a.dropEarly()
		if err := a.freezeEarly(ctx); err != nil {
			return err
		}
	}
	a.early.wiped = true
	return nil
}
