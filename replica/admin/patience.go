package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/replica"
)

const (
	// leaderless is how long a call goes on without a leader.
	leaderless = 10 * time.Second
	// stalled is how long a client may take to send or accept the next bytes.
	stalled = 5 * time.Minute
)

var errLeaderless = fmt.Errorf("there has been no leader for %v", leaderless)

// patience decides how long a call may take, in place of the server's ReadTimeout and WriteTimeout.
//
// Errors in setting a deadline are ignored: a ResponseWriter that hides these methods keeps the server's.
type patience struct {
	ctx     context.Context
	cancel  context.CancelFunc
	control *http.ResponseController
	unwatch context.CancelFunc // ends the rule that the call needs a leader
	watcher sync.WaitGroup
}

// newPatience begins a call. If m is not nil, the call ends when that member lacks a leader for too long.
func newPatience(w http.ResponseWriter, r *http.Request, m replica.AnyMember, timeout time.Duration) (*patience, error) {
	timeout, err := duration(r, "timeout", timeout)
	if err != nil {
		return nil, err
	}
	ctx, giveUp := context.WithCancelCause(r.Context())
	p := &patience{ctx: ctx, cancel: func() {}, control: liftDeadlines(w)}
	if timeout > 0 {
		p.ctx, p.cancel = context.WithTimeout(ctx, timeout)
	}
	watching, unwatch := context.WithCancel(p.ctx)
	p.unwatch = unwatch
	p.watcher.Go(func() {
		if m != nil && staysLeaderless(watching, m) {
			giveUp(errLeaderless)
		}
	})
	return p, nil
}

// duration returns the value of a parameter, or `usual` if the request has none.
func duration(r *http.Request, name string, usual time.Duration) (time.Duration, error) {
	text := r.URL.Query().Get(name)
	if text == "" {
		return usual, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, errorf(CodeInvalid, "%s=%q: give a duration such as 30s or 10m", name, text)
	}
	return d, nil
}

// liftDeadlines frees a request from the server's ReadTimeout and WriteTimeout.
func liftDeadlines(w http.ResponseWriter) *http.ResponseController {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	_ = control.SetWriteDeadline(time.Time{})
	return control
}

// staysLeaderless returns true when the member has had no leader for too long, or false when ctx ends.
func staysLeaderless(ctx context.Context, m replica.AnyMember) bool {
	for led := time.Now(); notify.Sleep(ctx, time.Second) == nil; {
		if m.Status().Leader != 0 {
			led = time.Now()
		} else if time.Since(led) >= leaderless {
			return true
		}
	}
	return false
}

// explain marks the error of a call that was given up for lack of a leader.
func (p *patience) explain(err error) error {
	if err == nil || !errors.Is(context.Cause(p.ctx), errLeaderless) {
		return err
	}
	// The cancellation is only how the call was given up. It would read as if the client had left.
	cancelled := context.Canceled.Error()
	details := strings.NewReplacer(": "+cancelled, "", cancelled+": ", "").Replace(err.Error())
	return &Error{
		Message:        fmt.Sprintf("gave up after %v without a leader: %s", leaderless, details),
		Code:           CodeUnavailable,
		UnknownOutcome: errorOf(err).UnknownOutcome,
	}
}

func (p *patience) end() {
	p.unwatch()
	p.cancel()
	p.watcher.Wait()
}

// steadyReader reads a body for as long as it makes progress.
type steadyReader struct {
	body    io.Reader
	control *http.ResponseController
}

func (s steadyReader) Read(b []byte) (int, error) {
	_ = s.control.SetReadDeadline(time.Now().Add(stalled))
	n, err := s.body.Read(b)
	if err == nil || err == io.EOF {
		_ = s.control.SetReadDeadline(time.Time{}) // a deadline that passes later would cancel the request
	}
	return n, err
}
