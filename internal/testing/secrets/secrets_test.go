package secrets

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// findings counts the errors of a test, and keeps its cleanup.
type findings struct {
	testing.TB
	count   int
	cleanup func()
}

func (f *findings) Errorf(string, ...any)  { f.count++ }
func (f *findings) Cleanup(cleanup func()) { f.cleanup = cleanup }

func finds(t *testing.T, show func(*Search)) bool {
	f := &findings{TB: t}
	show(New(f))
	f.cleanup()
	return f.count > 0
}

func TestSearchFindsEachForm(t *testing.T) {
	outputs := []any{Number, fmt.Sprintf("Apply(%#x)", Number), []byte(fmt.Sprint(Number)), errors.New(Text), &struct{ P *string }{new(Text)}}
	for _, before := range []string{"", "a", "ab"} {
		data := []byte(before + Text + "}")
		outputs = append(outputs, base64.StdEncoding.EncodeToString(data))
		for _, verb := range []string{"%s", "%q", "%x", "%X", "% x", "%v", "%#v"} {
			outputs = append(outputs, fmt.Sprintf(verb, data))
		}
	}
	for _, output := range outputs {
		assert.True(t, finds(t, func(s *Search) { s.Guarded("", output) }), "%v", output)
	}
}

func TestSearchKnowsWhoMaySeeWhat(t *testing.T) {
	logs := func(text string) func(*Search) {
		return func(s *Search) {
			var cfg replica.Config
			s.Configure(&cfg)
			cfg.Logger.Debug("failed", "err", text)
		}
	}
	// The handler sends the text on one route, to anyone, or only to requests that it admits.
	serves := func(path, text string, guards bool) func(*Search) {
		return func(s *Search) {
			s.Handlers("", func(o admin.Options) http.Handler {
				return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					if admitted := o.Token != "" && r.Header.Get("Authorization") == "Bearer "+o.Token; r.URL.Path == path && (admitted || !guards) {
						fmt.Fprint(w, text)
					}
				})
			})
		}
	}
	const dirID = "7KQ2WMXH4TZB6RJD3NCV5YLPGF"
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "identity.json"), []byte(`{"Life":"`+dirID+`"}`), 0o600))
	withDirectory := func(show func(*Search)) func(*Search) {
		return func(s *Search) { s.Directory(raftlog.OS(), dir); show(s) }
	}
	for name, test := range map[string]struct {
		show func(*Search)
		leak bool
	}{
		"data in the log":                {logs(Text), true},
		"a message in the log":           {logs(Message), false},
		"a message in an error":          {func(s *Search) { s.Public("", errors.New(Message)) }, true},
		"data in a guarded status":       {serves("/status", Text, true), true},
		"a message in a guarded status":  {serves("/status", Message, true), false},
		"a message in an open status":    {serves("/status", Message, false), true},
		"a message in a guarded probe":   {serves("/health", Message, true), true},
		"a message in guarded metrics":   {serves("/metrics", Message, true), true},
		"a message in a refusal":         {serves("/restore", Message, false), true},
		"a directory id in a probe":      {withDirectory(serves("/health", dirID, false)), true},
		"a directory id for the token":   {withDirectory(serves("/status", dirID, true)), false},
		"another text in an open status": {serves("/status", "ok", false), false},
	} {
		assert.Equal(t, test.leak, finds(t, test.show), name)
	}
}
