package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/raft/raft/internal/sys/notify"
)

// keepAlive sends line ends while a call runs, so that a proxy does not take the silence for a failure.
// Interim answers (1xx) would leave the status open, but nginx takes them for the final answer.
type keepAlive struct {
	w       http.ResponseWriter
	cancel  context.CancelFunc
	running sync.WaitGroup
	begun   bool // the status 200 is sent
}

// startKeepAlive sends nothing unless the request has the parameter keepalive. It waits for the end of an
// upload, because servers and proxies stop reading a request once its answer begins.
func startKeepAlive(w http.ResponseWriter, r *http.Request) (*keepAlive, error) {
	every, err := duration(r, "keepalive", 0)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(r.Context())
	k := &keepAlive{w: w, cancel: cancel}
	body, uploads := r.Body.(*upload)
	k.running.Go(func() {
		for every > 0 && notify.Sleep(ctx, every) == nil {
			if !uploads || body.complete.Load() {
				k.send()
			}
		}
	})
	return k, nil
}

// send ignores errors: if the client has gone, the request's context ends the call.
func (k *keepAlive) send() {
	if !k.begun {
		k.begun = true
		k.w.Header().Set("Content-Type", "application/json")
		k.w.Header().Set("X-Accel-Buffering", "no") // nginx would keep the line ends from a proxy in front of it
	}
	_, _ = io.WriteString(k.w, "\n")
	_ = http.NewResponseController(k.w).Flush()
}

func (k *keepAlive) stop() {
	k.cancel()
	k.running.Wait()
}

// answer sends the outcome of the call. It returns err instead if that can still get a status of its own.
func (k *keepAlive) answer(result Result, err error) error {
	k.stop()
	switch {
	case k.begun && err != nil:
		_ = json.NewEncoder(k.w).Encode(errorOf(err))
	case k.begun:
		_ = json.NewEncoder(k.w).Encode(result)
	case err != nil:
		return err
	default:
		writeJSON(k.w, http.StatusOK, result)
	}
	return nil
}

// upload is the body of a request that is read while its call runs.
type upload struct {
	io.ReadCloser
	complete atomic.Bool
}

func (u *upload) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	if err == io.EOF {
		u.complete.Store(true)
	}
	return n, err
}
