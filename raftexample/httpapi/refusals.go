package httpapi

import (
	"log"
	"log/slog"
	"strings"
	"sync"
	"time"
)

// refusalPause is the shortest time between similar warnings, because refused clients may retry
// very often.
const refusalPause = 10 * time.Second

// refusals logs warnings about refused clients at a limited rate.
type refusals struct {
	log *slog.Logger

	mu     sync.Mutex
	next   time.Time
	untold int
}

func (r *refusals) warn(msg string, attrs ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().Before(r.next) {
		r.untold++
		return
	}
	r.log.Warn(msg, append(attrs, "untold_before", r.untold)...)
	r.next, r.untold = time.Now().Add(refusalPause), 0
}

// serverLog receives the error log of an http.Server.
type serverLog struct {
	log                *slog.Logger
	handshakes, closed refusals
}

// ServerLog returns an ErrorLog for the http.Server that serves peers. It logs failed TLS
// handshakes as warnings, and everything else at Debug. A handshake that ends before its first byte
// is also logged at Debug, because it usually comes from a health check.
func ServerLog(to *slog.Logger) *log.Logger { return newServerLog(to, "peers") }

// newServerLog returns a log for an http.Server. Each message has the attribute port, which names
// the server.
func newServerLog(to *slog.Logger, port string) *log.Logger {
	to = to.With("port", port)
	return log.New(&serverLog{log: to, handshakes: refusals{log: to}, closed: refusals{log: to}}, "", 0)
}

// Write implements io.Writer.
func (s *serverLog) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	failure, ok := strings.CutPrefix(text, "http: TLS handshake error from ")
	if from, why, _ := strings.Cut(failure, ": "); ok && why != "EOF" {
		s.handshakes.warn("a TLS handshake failed", "from", from, "err", why)
	} else {
		s.log.Debug(text)
	}
	return len(line), nil
}
