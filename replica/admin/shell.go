package admin

import (
	"io"
	"net/http"
	"time"
)

// The limits of the route shell.
const (
	mostScripts       = 4
	largestScript     = 16 << 20
	usualScriptTime   = 30 * time.Second
	longestScriptTime = 10 * time.Minute
)

func (h *handler) postShell(w http.ResponseWriter, r *http.Request) error {
	if h.shell == nil {
		return errorf(CodeForbidden, "the SQL shell is not enabled in this application: "+
			"set admin.Options.Shell to the Shell method of its raftsql.DB")
	}
	timeout, _ := duration(r, "timeout", 0) // newPatience reports the error
	if timeout > longestScriptTime {
		return errorf(CodeInvalid, "the timeout of a SQL script may be at most %v: "+
			"give a shorter timeout, and split the work into several scripts", longestScriptTime)
	}
	select {
	case h.scripts <- struct{}{}:
		defer func() { <-h.scripts }()
	default:
		return errorf(CodeUnavailable, "this member is running %d scripts already, which is the limit: try again later, or on another member", mostScripts)
	}
	script, err := io.ReadAll(io.LimitReader(steadyReader{r.Body, liftDeadlines(w)}, largestScript+1))
	switch {
	case err != nil:
		return errorf(CodeInvalid, "the SQL script was not received completely, so nothing has run: %v", err)
	case len(script) > largestScript:
		return errorf(CodeInvalid, "a SQL script may be at most %d MiB: split it into smaller scripts", largestScript>>20)
	}
	return h.runScript(w, r, string(script))
}

// runScript logs neither the script nor its answer, because they may hold secrets.
func (h *handler) runScript(w http.ResponseWriter, r *http.Request, script string) error {
	p, err := newPatience(w, r, h.member, usualScriptTime)
	if err != nil {
		return err
	}
	defer p.end()
	alive, err := startKeepAlive(w, r)
	if err != nil {
		return err
	}
	defer alive.stop() // the shell may panic
	write := r.URL.Query().Get("write") == "true"
	answer, err := h.shell(p.ctx, script, write)
	h.log.Info("ran a SQL script for an admin request", "from", r.RemoteAddr, "write", write, "bytes", len(script), "failed", err != nil)
	if answer == nil {
		return alive.answer(Result{}, p.explain(err))
	}
	alive.stop()
	w.Header().Set("Content-Type", "application/json")
	_ = p.control.SetWriteDeadline(time.Now().Add(stalled))
	_, _ = w.Write(answer) // a write fails only if the client has gone
	return nil
}
