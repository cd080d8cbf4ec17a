package rafthttp

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"time"

	"github.com/raft/raft/internal/sys/oserr"
)

// handshakeError is a failure, other than a refusal, between opening a connection and its first frame.
type handshakeError struct{ error }

func (e handshakeError) Unwrap() error { return e.error }

// statusError is an HTTP response that does not come from a member, but for example from a proxy.
type statusError struct {
	code         int
	status, body string
}

func (e *statusError) Error() string {
	cause := "the peer's URL does not lead to a Raft member"
	advice := "; check that URL, and any proxy"
	if e.isUnavailable() {
		cause, advice = "the peer is not available", ""
	}
	return fmt.Sprintf("%s: the handshake response is %q: %.200q%s", cause, e.status, e.body, advice)
}

// isUnavailable reports whether the status is 502, 503 or 504. A proxy responds with those while its backend is down.
func (e *statusError) isUnavailable() bool {
	return e.code >= http.StatusBadGateway && e.code <= http.StatusGatewayTimeout
}

// maxCauses limits the memory of a causeSet.
const maxCauses = 64

// causeSet has the causes that were logged since the last success. So each is logged once, even if causes alternate.
type causeSet map[string]bool

// add adds the cause of err, and reports whether it is new.
func (s *causeSet) add(err error) (isNew bool) {
	cause := causeOf(err)
	if (*s)[cause] {
		return false
	}
	if *s == nil || len(*s) == maxCauses {
		*s = causeSet{}
	}
	(*s)[cause] = true
	return true
}

// maxBriefConnections is the number of brief connections in a row that a streamLog logs.
const maxBriefConnections = 3

// streamLog logs the connections and failures of a stream. A fault may break each connection soon after it is made.
// Then streamLog logs no further ones, until one has lasted.
type streamLog struct {
	log *slog.Logger
	// A connection is brief if it ends before it has lasted for this time.
	lasting time.Duration
	brief   int // the number of brief connections in a row
	causes  causeSet
}

// connected is called when a connection is made. Call the result when it ends.
func (l *streamLog) connected() (ended func()) {
	start, logged := time.Now(), make(chan struct{})
	announce := func() {
		l.log.Info("connected to peer")
		close(logged)
	}
	var delayed *time.Timer
	if l.brief < maxBriefConnections {
		announce()
	} else {
		delayed = time.AfterFunc(l.lasting, announce)
	}
	return func() {
		if delayed != nil && delayed.Stop() {
			return
		}
		<-logged
		l.causes = nil
		l.brief++
		if time.Since(start) >= l.lasting {
			l.brief = 0
		}
	}
}

func (l *streamLog) failed(err error) {
	if l.causes.add(err) {
		logFailure(l.log, err)
	}
}

// lastingConnection is longer than any timeout needs to end a connection that does not work.
func (c *Config) lastingConnection() time.Duration { return 2 * (c.IdleTimeout + c.WriteTimeout) }

// varyingText matches the parts of an error that may differ in each attempt: times, ports and quoted input.
var varyingText = regexp.MustCompile(`[0-9]+|".*"`)

// causeOf returns a key that is equal for failures with the same cause.
func causeOf(err error) string {
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return string(refused.Reason)
	}
	if response, ok := errors.AsType[*statusError](err); ok {
		return strconv.Itoa(response.code)
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return "lookup: " + varyingText.ReplaceAllString(lookup.Err, "")
	}
	stage := ""
	if _, ok := errors.AsType[handshakeError](err); ok {
		stage = "handshake: "
	}
	switch {
	case errors.Is(err, errNoProgress):
		return "no progress"
	case isTimeout(err):
		return stage + "timeout"
	case isDisconnect(err), oserr.Refused(err): // a peer that stops causes both
		return stage + "closed"
	default:
		return varyingText.ReplaceAllString(err.Error(), "")
	}
}

func isTimeout(err error) bool {
	netErr, ok := errors.AsType[net.Error](err)
	return ok && netErr.Timeout() || errors.Is(err, errDialTimeout)
}

// isDisconnect reports whether err says only that an open connection has ended.
func isDisconnect(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && (op.Op == "read" || op.Op == "write") {
		return true
	}
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, net.ErrClosed)
}

// isWrongSetup reports whether a handshake has failed in a way that a peer which is down does not explain.
func isWrongSetup(err error) bool {
	if response, ok := errors.AsType[*statusError](err); ok {
		return !response.isUnavailable()
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return true // even if it comes from Config.DialContext
	}
	_, inHandshake := errors.AsType[handshakeError](err)
	return inHandshake && !isTimeout(err) && !isDisconnect(err)
}

func logFailure(log *slog.Logger, err error) {
	refused, ok := errors.AsType[*RefusedError](err)
	switch {
	case ok && refused.Reason == ReasonRemoved:
		log.Error("this member was removed from the cluster, so the peer refuses its connections", "detail", refused.Message)
	case ok && refused.Reason == ReasonFrameTooLarge:
		log.Error("the peer refuses a message that is too large: its MaxFrameSize is smaller than this member's", "detail", refused.Message)
	case ok:
		log.Warn("the peer refuses this member's connection", "reason", refused.Reason, "detail", refused.Message,
			"refused_by", refused.By, "note", "this member is the sender, and keeps retrying; the member that refused wrote the detail")
	case isWrongSetup(err):
		log.Warn("the handshake with a peer failed: check its URL, the certificates and any proxy", "err", err)
	default:
		log.Info("no connection to peer; retrying", "err", err)
	}
}

// loneFailures counts the failures in a row of the bulk stream that one control connection has outlasted.
type loneFailures struct {
	control uint64 // StreamStats.Connects of the control stream
	count   int
	since   time.Time
}

// warnIfOnlyBulkFails is called after a failure of the stream. It warns if entries keep failing while
// heartbeats pass, because no election ends that state.
func (w *streamWriter) warnIfOnlyBulkFails(lasted time.Duration, err error) {
	control := w.p.streamStats(kindControl)
	if w.kind != kindBulk || !control.Active {
		return
	}
	cfg := &w.t.cfg
	worked := lasted > cfg.lastingConnection()
	if worked || w.lone.control != control.Connects {
		w.lone = loneFailures{control: control.Connects, since: time.Now()}
	}
	w.lone.count++
	// The control connection to a dead peer lasts at most IdleTimeout.
	if w.lone.count >= 3 && time.Since(w.lone.since) > cfg.IdleTimeout {
		w.t.log.logByKey(slog.LevelWarn, fmt.Sprintf("only bulk %d", w.p.id),
			"heartbeats reach a peer, but the connection for entries keeps failing: "+
				"check the network's MTU, its proxies, and whether the peer is stuck",
			"peer", w.p.id, "err", err)
	}
}
