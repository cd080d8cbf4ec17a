package clientport

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

const (
	adminToken  = "the-token-of-admins"
	clientToken = "token-of-clients" // as short as it may be
)

func TestOpenRefuses(t *testing.T) {
	for _, tt := range []struct{ address, admin, client, says string }{
		{"", adminToken, "", "-insecure"},
		{":0", adminToken, "", "-insecure"},
		{"0.0.0.0:0", adminToken, clientToken, "-insecure"},
		{"[::]:0", "", "", "-insecure"},
		{"localhost:0", "admin", "", "RAFT_TOKEN has 5 bytes, and must have at least 16"},
		{"localhost:0", "", `"` + clientToken[1:] + `"`, "RAFT_CLIENT_TOKEN has 15 bytes"},
		{"localhost:0", "", clientToken, "set RAFT_TOKEN too"},
		{"localhost:0", "", " ", "RAFT_CLIENT_TOKEN: the token is empty"},
	} {
		t.Setenv("RAFT_TOKEN", tt.admin)
		t.Setenv("RAFT_CLIENT_TOKEN", tt.client)
		_, err := Open(tt.address, nil, false)
		require.ErrorContains(t, err, tt.says, tt)
	}
}

func TestRequestsOnLoopback(t *testing.T) {
	const own, admin, refused = http.StatusOK, http.StatusAccepted, http.StatusUnauthorized
	type header = map[string]string
	proxied := header{"X-Forwarded-For": "192.0.2.1"}
	for name, tt := range map[string]struct {
		admin, client string
		insecure      bool
		target        string
		header        header
		want          int
	}{
		"no tokens":                        {target: "localhost/a", want: own},
		"HTTP/1.0 without a host":          {target: "/a", want: own},
		"only an admin token":              {admin: adminToken, target: "127.0.0.1/a", want: own},
		"a proxy":                          {admin: adminToken, target: "127.0.0.1/a", header: proxied, want: refused},
		"the admin handler guards itself":  {admin: adminToken, target: "127.0.0.1/raft/status", header: proxied, want: admin},
		"a proxy, with -insecure":          {insecure: true, target: "127.0.0.1/a", header: proxied, want: own},
		"another host name":                {target: "site.example/a", want: refused},
		"another site":                     {target: "localhost/a", header: header{"Sec-Fetch-Site": "cross-site"}, want: http.StatusForbidden},
		"a client token is needed":         {admin: adminToken, client: clientToken, target: "localhost/a", want: refused},
		"also with -insecure":              {admin: adminToken, client: clientToken, insecure: true, target: "localhost/a", want: refused},
		"a path that looks like /raft/":    {admin: adminToken, client: clientToken, target: "localhost/raft%2Fa", want: refused},
		"an empty token":                   {admin: adminToken, client: clientToken, target: "localhost/a", header: header{"Authorization": "Bearer "}, want: refused},
		"a proxy and a token from a file":  {admin: adminToken, client: clientToken + "\r\n", target: "site.example/a", header: header{"Via": "1.1 a", "Authorization": "Bearer " + clientToken}, want: own},
		"the admin token admits as client": {admin: adminToken, client: clientToken, target: "localhost/a", header: header{"Authorization": "Bearer " + adminToken}, want: own},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("RAFT_TOKEN", tt.admin)
			t.Setenv("RAFT_CLIENT_TOKEN", tt.client)
			port, err := Open("localhost:0", nil, tt.insecure)
			require.NoError(t, err)
			defer port.Close()
			w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "http://"+tt.target, nil)
			r.Host = r.URL.Host
			for name, value := range tt.header {
				r.Header.Set(name, value)
			}
			port.Routes(answering(own), answering(admin)).ServeHTTP(w, r)
			require.Equal(t, tt.want, w.Code)
		})
	}
}

func answering(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
}

func TestFailSendsNoTextOfTheError(t *testing.T) {
	for status, err := range map[int]error{
		http.StatusServiceUnavailable: errors.New("secret"),
		http.StatusGatewayTimeout:     fmt.Errorf("%w: secret", replica.ErrUnknownOutcome),
	} {
		w := httptest.NewRecorder()
		Fail(w, err)
		require.Equal(t, status, w.Code)
		require.NotContains(t, w.Body.String(), "secret")
	}
}
