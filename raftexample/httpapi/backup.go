package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

const (
	// maxBackups limits the number of backups in progress. During a backup, the database cannot
	// delete old data.
	maxBackups = 2
	// A client must read each backupPieceBytes of a backup within backupPieceTime.
	backupPieceTime  = 30 * time.Second
	backupPieceBytes = 256 << 10
)

func (h *Handler) getBackup(ctx context.Context, w http.ResponseWriter, _ *http.Request) error {
	if !h.backups.TryAcquire(1) {
		return errorf(http.StatusServiceUnavailable, "the limit of %d concurrent backups is reached: try again later", maxBackups)
	}
	defer h.backups.Release(1)
	state, err := h.openBackup(ctx)
	if err != nil {
		return err
	}
	err = sendBackup(w, state)
	if err := errors.Join(err, state.Close()); err != nil {
		h.log.Warn("backup failed while it was being sent to the client", "err", err)
		// The client has received status 200 already, so only a broken connection can show that the
		// backup is incomplete.
		panic(http.ErrAbortHandler)
	}
	return nil
}

func (h *Handler) openBackup(ctx context.Context) (io.ReadCloser, error) {
	ctx, end, err := h.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	return h.store.Backup(ctx)
}

func sendBackup(w http.ResponseWriter, state io.Reader) error {
	w.Header().Set("Content-Type", "application/octet-stream")
	rc := http.NewResponseController(w)
	for {
		if err := rc.SetWriteDeadline(time.Now().Add(backupPieceTime)); err != nil && !errors.Is(err, http.ErrNotSupported) {
			return err
		}
		switch _, err := io.CopyN(w, state, backupPieceBytes); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}
