package httpapi_test

import (
	"bytes"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/must"
)

const secret = "correct horse battery"

// guarded writes content to a token file. It returns a handler that uses this file, the file's
// path, and the handler's log.
func guarded(t *testing.T, content string) (h http.Handler, file string, log *bytes.Buffer) {
	t.Helper()
	file, log = filepath.Join(t.TempDir(), "token"), &bytes.Buffer{}
	require.NoError(t, os.WriteFile(file, []byte(content), 0o600))
	logger := slog.New(slog.NewTextHandler(log, nil))
	token := must.Do(httpapi.OpenToken(file, logger))
	return httpapi.New(newFakeStore("known", "value"), httpapi.Options{Token: token, Logger: logger}), file, log
}

// requireStatus requests /status with this token, and checks the status code.
func requireStatus(t *testing.T, want int, h http.Handler, token string) {
	t.Helper()
	require.Equal(t, want, request(t, h, "GET", "/status", "", "Authorization", "Bearer "+token).Code, token)
}

func TestTokenIsRequired(t *testing.T) {
	h, _, _ := guarded(t, secret+"\n")
	for _, tt := range []struct {
		name, authorization string
		status              int
	}{
		{"an empty header", "", 401},
		{"the token", "Bearer " + secret, 200},
		{"a scheme in lower case", "bearer " + secret, 200},
		{"another token", "Bearer correct horse batterx", 401},
		{"a part of the token", "Bearer correct", 401},
		{"more than the token", "Bearer " + secret + "x", 401},
		{"an empty token", "Bearer ", 401},
		{"another scheme", "Digest " + secret, 401},
		{"as the password of a browser", "Basic eDpjb3JyZWN0IGhvcnNlIGJhdHRlcnk=", 200},
		{"another password", "Basic eDpi", 401},
	} {
		w := request(t, h, "GET", "/kv/known", "", "Authorization", tt.authorization)
		require.Equal(t, tt.status, w.Code, tt.name)
		if tt.status == 401 && tt.authorization != "" {
			require.Contains(t, errorIn(t, w.Body.String()), "the token does not match", tt.name)
		}
	}
	for _, path := range []string{"/kv/known", "/status", "/members", "/batch", "/nothing"} {
		w := request(t, h, "GET", path, "")
		require.Equal(t, 401, w.Code, path)
		require.Contains(t, errorIn(t, w.Body.String()), "needs the token", path)
	}
	require.Equal(t, 200, request(t, h, "GET", "/healthz", "").Code)
}

func TestTokenFileIsReloaded(t *testing.T) {
	const fresh = "another token, long enough"
	h, file, _ := guarded(t, secret)
	require.NoError(t, os.WriteFile(file, []byte(fresh), 0o600))
	requireStatus(t, 401, h, secret)
	requireStatus(t, 200, h, fresh)
	for _, damage := range []func() error{
		func() error { return os.WriteFile(file, nil, 0o600) },
		func() error { return os.Remove(file) },
	} {
		require.NoError(t, damage())
		requireStatus(t, 401, h, "")
		requireStatus(t, 200, h, fresh)
	}
}

func TestTokenFileEncodings(t *testing.T) {
	const old, fresh = "the-one-to-be-replaced", "the-one-that-replaces-it"
	for _, tt := range []struct {
		name, content string
		valid         []string
		refusal       string
	}{
		{"spaces and empty lines around the token", " \n\t" + old + " \r\n\r\n", []string{old}, ""},
		{"a byte-order mark", "\ufeff" + old + "\r\n", []string{old}, ""},
		{"two tokens", old + "\n\n" + fresh + "\n", []string{old, fresh}, ""},
		{"a byte-order mark between two tokens", old + "\n\ufeff" + fresh, nil, "line 2 contains a non-printable character"},
		{"a comment line", "\n" + old + "\nsince the first of May", nil, "line 3 contains a space"},
		{"a token in a comment", "#" + old + "\n" + fresh, nil, "line 1"},
		{"three tokens", old + "\n" + fresh + "\nand-one-more-token", nil, "at most 2"},
		{"a valid token and a short one", old + "\nshort", nil, "of 5 bytes"},
		{"no token", "\n", nil, "no token"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h, file, _ := guarded(t, secret)
			require.NoError(t, os.WriteFile(file, []byte(tt.content), 0o600))
			_, err := httpapi.OpenToken(file, slog.New(slog.DiscardHandler))
			if tt.refusal != "" {
				require.ErrorContains(t, err, tt.refusal)
				tt.valid = []string{secret} // the former tokens stay valid
			} else {
				require.NoError(t, err)
			}
			for _, token := range []string{old, fresh, secret} {
				want := map[bool]int{true: 200, false: 401}[slices.Contains(tt.valid, token)]
				requireStatus(t, want, h, token)
			}
		})
	}
}

func TestTokenWithQuotationMarksIsUsedWithAWarning(t *testing.T) {
	for content, warns := range map[string]bool{
		secret: false, `"` + secret + `"`: true, secret + " # since May": true,
	} {
		_, _, log := guarded(t, content)
		require.Equal(t, warns, strings.Contains(log.String(), "a quotation mark or #"), content)
	}
}

// The log must show that clients are refused, but a flood of refusals must not fill it.
func TestRefusalsAreLoggedSeldom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _, log := guarded(t, secret)
		server := httpapi.ServerLog(slog.New(slog.NewTextHandler(log, nil)))
		lines := func() int { return strings.Count(log.String(), "WARN") }
		for range 100 {
			requireStatus(t, 401, h, "")
			server.Print("http: TLS handshake error from 10.0.0.1:1: tls: bad certificate")
			server.Print("http: TLS handshake error from 10.0.0.1:1: EOF")
		}
		require.Equal(t, 2, lines(), "one line for each kind of refusal: %s", log)
		require.Contains(t, log.String(), ` port=peers from=10.0.0.1:1 err="tls: bad certificate"`)
		time.Sleep(time.Minute)
		requireStatus(t, 401, h, "")
		require.Equal(t, 3, lines())
		require.Contains(t, log.String(), "untold_before=99")
		requireStatus(t, 200, h, secret)
		require.Equal(t, 3, lines())
	})
}

func TestOriginElsewhereIsRefused(t *testing.T) {
	for _, tt := range []struct {
		method, target, header, value string
		status                        int
	}{
		{"PUT", "/kv/known", "Sec-Fetch-Site", "cross-site", 403},
		{"POST", "/batch", "Sec-Fetch-Site", "cross-site", 403},
		{"DELETE", "/kv/known", "Sec-Fetch-Site", "same-site", 403},
		{"DELETE", "/kv/known", "Origin", "https://evil.example", 403},
		{"DELETE", "/kv/known", "Sec-Fetch-Site", "same-origin", 204},
		{"DELETE", "/kv/known", "Origin", "http://example.com", 204}, // the same origin: httptest requests have this host
		{"GET", "/kv/known", "Sec-Fetch-Site", "cross-site", 200},    // allowed: the browser hides the answer from the foreign page
	} {
		h := httpapi.New(newFakeStore("known", "value"), httpapi.Options{})
		require.Equal(t, tt.status, request(t, h, tt.method, tt.target, "", tt.header, tt.value).Code, "%v", tt)
	}
}

// Requests with an unknown host name must be refused, to prevent DNS rebinding: see checkHost. With
// this attack, a foreign page in a browser could read and write all keys.
func TestHostNamesAreChecked(t *testing.T) {
	h := httpapi.New(newFakeStore("known", "value"), httpapi.Options{Hosts: []string{"a.internal", ""}})
	for host, known := range map[string]bool{
		"evil.example":                  false,
		"evil.example:12380":            false,
		"localhost.evil.example":        false,
		"127.0.0.1.evil.example":        false,
		"a.internal.evil.example:12380": false,
		":12380":                        false,
		"localhost":                     true,
		"LocalHost:12380":               true,
		"localhost.:12380":              true,
		"127.0.0.1:12380":               true,
		"10.0.0.1":                      true,
		"[::1]:12380":                   true,
		"[::1]":                         true,
		"A.internal:443":                true,
	} {
		for _, rq := range [][2]string{{"GET", "/kv/known"}, {"DELETE", "/kv/known"}, {"POST", "/batch"}} {
			w := request(t, h, rq[0], "http://"+host+rq[1], "", "Sec-Fetch-Site", "same-origin")
			require.Equal(t, known, w.Code != 421, "%s %s", rq[0], host)
			if !known {
				require.Contains(t, errorIn(t, w.Body.String()), "--client-hosts")
			}
		}
	}
	w := request(t, h, "GET", "http://balancer.example/healthz", "")
	require.Equal(t, 200, w.Code, "health checks may use any host name")
}
