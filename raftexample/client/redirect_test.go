package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/internal/must"
)

// redirects starts a proxy that redirects every request to the same path at another server.
func redirects(t *testing.T, status int, to string, start func(http.Handler) *httptest.Server) *httptest.Server {
	server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, to+r.URL.RequestURI(), status)
	}))
	t.Cleanup(server.Close)
	return server
}

func TestRedirectNeverTurnsAWriteIntoARead(t *testing.T) {
	for _, gather := range []int{1, 0} {
		for _, status := range []int{301, 302, 303, 307, 308} {
			t.Run(fmt.Sprintf("status %d, gather %d", status, gather), func(t *testing.T) {
				member, behind := serve(t, says(http.StatusNoContent, "", "ETag", `"7"`))
				endpoint := redirects(t, status, behind, httptest.NewServer).URL
				c := must.Do(client.New(client.Config{Endpoints: []string{endpoint}, Gather: gather}))
				_, putErr := c.Put(t.Context(), "k", []byte("v"), api.Condition{})
				deleteErr := c.Delete(t.Context(), "k", api.Condition{})
				leadErr := c.TransferLeader(t.Context(), 2)
				if status >= http.StatusTemporaryRedirect { // these redirects keep the method and the body
					require.NoError(t, putErr)
					require.NoError(t, deleteErr)
					require.NoError(t, leadErr)
					requests, bodies := member.seen()
					require.Equal(t, []string{"PUT", "DELETE", "POST"}, []string{requests[0].Method, requests[1].Method, requests[2].Method})
					require.Equal(t, "v", bodies[0])
					return
				}
				for _, err := range []error{putErr, deleteErr, leadErr} {
					require.ErrorContains(t, err, "sends clients to "+behind+": the request had no effect")
				}
				require.Zero(t, member.count())
			})
		}
	}
}

func TestRedirectElsewhereGetsNoToken(t *testing.T) {
	member, behind := serve(t, says(http.StatusOK, "v", "ETag", `"7"`))
	onTLS := httptest.NewTLSServer(member)
	defer onTLS.Close()
	for _, tt := range []struct {
		name, token, to string
		from            func(http.Handler) *httptest.Server
		follows         bool
	}{
		{"to another port", "secret", behind, httptest.NewServer, false},
		{"to another port over TLS", "secret", onTLS.URL, httptest.NewTLSServer, false},
		{"from TLS to plain HTTP", "secret", behind, httptest.NewTLSServer, false},
		{"from TLS to plain HTTP, without a token", "", behind, httptest.NewTLSServer, false},
		{"to another port, without a token", "", behind, httptest.NewServer, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			proxy, before := redirects(t, http.StatusTemporaryRedirect, tt.to, tt.from), member.count()
			c := must.Do(client.New(client.Config{Endpoints: []string{proxy.URL}, Token: tt.token, HTTP: proxy.Client()}))
			_, getErr := c.Get(t.Context(), "k", false)
			_, putErr := c.Put(t.Context(), "k", []byte("v"), api.Condition{})
			if tt.follows {
				require.NoError(t, getErr)
				require.NoError(t, putErr)
				return
			}
			require.ErrorContains(t, getErr, "sends clients to "+tt.to)
			require.ErrorContains(t, putErr, "sends clients to "+tt.to)
			require.Equal(t, before, member.count())
		})
	}
}

func TestRedirectWithinOriginKeepsToken(t *testing.T) {
	var seen []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen = append(seen, r.Method+" "+r.URL.Path+" "+r.Header.Get("Authorization"))
		if !strings.HasPrefix(r.URL.Path, "/store/") {
			http.Redirect(w, r, "/store"+r.URL.Path, http.StatusPermanentRedirect)
			return
		}
		w.Header().Set("ETag", `"7"`)
	}))
	defer server.Close()
	must.Do(open(server.URL).Put(t.Context(), "k", []byte("v"), api.Condition{}))
	require.Equal(t, []string{"PUT /kv/k Bearer secret", "PUT /store/kv/k Bearer secret"}, seen)
}

func TestRedirectCircleEnds(t *testing.T) {
	requests := 0
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests++
		http.Redirect(w, r, r.URL.Path, http.StatusTemporaryRedirect)
	}))
	defer server.Close()
	c := open(server.URL)
	require.ErrorContains(t, c.Health(t.Context(), server.URL), "stopped after 10 redirects")
	require.Equal(t, 10, requests)

	ours := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	c = must.Do(client.New(client.Config{Endpoints: []string{server.URL}, HTTP: ours}))
	require.ErrorContains(t, c.Health(t.Context(), server.URL), "307 Temporary Redirect")
	require.Equal(t, 11, requests, "CheckRedirect of the caller is used, too")
}
