// Package secrets searches the outputs of members for data that a test has planted.
//
// A test puts [Text] and [Number] into the user's data, and [Message] into the errors and panics of the state machine.
// It starts its members with [Search.Configure], causes a failure, and passes all that others could see to a [Search].
package secrets

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// Search fails its test for each secret that it finds in a wrong place.
type Search struct {
	t      testing.TB
	log    logBuffer
	logger *slog.Logger
	// proofs are the directory ids of the members.
	proofs []form
}

// New returns a Search. That searches the log when the test ends, so call New before you start members.
func New(t testing.TB) *Search {
	s := &Search{t: t}
	s.logger = slog.New(slog.NewTextHandler(&s.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	t.Cleanup(func() { s.Guarded("the log", s.Log()) })
	return s
}

// Configure makes a member or a host write to the searched log, at all levels.
func (s *Search) Configure(cfg *replica.Config) { cfg.Logger = s.logger }

// Directory makes Public search for the id of a data directory, too. That id proves membership.
func (s *Search) Directory(files raftlog.FS, dir string) {
	s.t.Helper()
	var identity struct{ Life string }
	data, err := disk.ReadFile(files, filepath.Join(dir, "identity.json"))
	if err = errors.Join(err, json.Unmarshal(data, &identity)); err != nil || identity.Life == "" {
		s.t.Fatalf("%s has no directory id: %v", dir, err)
	}
	s.proofs = append(s.proofs, formsOf("directory id", identity.Life)...)
}

// Log returns the logging output so far.
func (s *Search) Log() string {
	s.log.mu.Lock()
	defer s.log.mu.Unlock()
	return s.log.lines.String()
}

type logBuffer struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lines.Write(line)
}

// Guarded searches an output for the operator or for the program itself, which may hold the Message.
func (s *Search) Guarded(name string, output any) {
	s.t.Helper()
	s.search(name, output, dataForms)
}

// Public searches an output that anyone may get, such as the error of another caller.
func (s *Search) Public(name string, output any) {
	s.t.Helper()
	s.search(name, output, slices.Concat(dataForms, messageForms, s.proofs))
}

// search prints an error as text. It also encodes any other value as JSON.
func (s *Search) search(name string, output any, forms []form) {
	s.t.Helper()
	text := fmt.Sprintf("%+v", output)
	if _, isError := output.(error); !isError {
		encoded, _ := json.Marshal(output) // a value that cannot be encoded shows nothing there
		text += string(encoded)
	}
	if found := find(text, forms); found != "" {
		s.t.Errorf("%s holds the secret %s", name, found)
	}
}

// Member searches what the methods of a member tell about it.
func (s *Search) Member(name string, m replica.AnyMember) {
	s.t.Helper()
	s.Public(name+": Status", m.Status())
	s.Public(name+": Survey", m.Survey(s.t.Context()))
	s.Public(name+": Metrics", m.Metrics())
	s.Guarded(name+": Err", m.Err())
}

// Host searches what the methods of a host tell about it.
func (s *Search) Host(name string, h *replica.Host) {
	s.t.Helper()
	s.Public(name+": Status", h.Status())
	s.Public(name+": Metrics", h.Metrics())
}

const token = "the-token-of-the-operator"

// Handlers searches all routes that read, on handlers with a token, with Authorize, and with neither. It asks with and
// without permission, and also for each of the given groups. It returns the statuses that it has got with the token.
// It also searches the refusals of the other routes.
func (s *Search) Handlers(name string, handler func(admin.Options) http.Handler, groups ...uint64) (admitted string) {
	s.t.Helper()
	queries := []string{"?"}
	for _, group := range groups {
		queries = append(queries, fmt.Sprintf("?group=%d&", group))
	}
	authorize := func(r *http.Request) error {
		if !strings.HasSuffix(r.Header.Get("Authorization"), token) {
			return http.ErrNoCookie
		}
		return nil
	}
	for kind, o := range map[string]admin.Options{"a token": {Token: token}, "Authorize": {Authorize: authorize}, "no guard": {}} {
		o.Logger = s.logger
		h := handler(o)
		for _, query := range queries {
			s.refusals(name+", with "+kind, h, query)
		}
		for _, route := range []string{"health", "ready", "ok-to-stop", "metrics", "status", "groups"} {
			for _, query := range queries {
				where := fmt.Sprintf("%s, with %s: GET %s%s", name, kind, route, query)
				s.Public(where, s.get(h, route+query, ""))
				s.Public(where+" with a wrong token", s.get(h, route+query, "a-wrong-guess-of-a-stranger"))
				response := s.get(h, route+query, token)
				if isStatus := route == "status" || route == "groups"; !isStatus || kind == "no guard" {
					s.Public(where+" with the token", response)
					continue
				}
				s.Guarded(where+" with the token", response)
				if o.Token != "" {
					admitted += response
				}
			}
		}
	}
	return admitted
}

// refusals searches what the remaining routes tell a caller without permission.
func (s *Search) refusals(name string, h http.Handler, query string) {
	s.t.Helper()
	for method, paths := range map[string][]string{
		http.MethodGet:  {"", "backup", "download", "progress"},
		http.MethodPost: {"bootstrap", "add", "replace", "remove", "move", "lead", "snapshot", "verify", "restore", "shell", "ticket"},
	} {
		for _, path := range paths {
			s.Public(fmt.Sprintf("%s: %s %s%s", name, method, path, query), s.send(h, method, path+query, ""))
		}
	}
}

func (s *Search) get(h http.Handler, path, token string) string {
	return s.send(h, http.MethodGet, path, token)
}

// send returns the header and the body of a response.
func (s *Search) send(h http.Handler, method, path, token string) string {
	r := httptest.NewRequestWithContext(s.t.Context(), method, "http://localhost/"+path, nil)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return fmt.Sprint(w.Header(), w.Body)
}
