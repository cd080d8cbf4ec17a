package member

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/testing/garble"
)

// RequestSum lets the tests of package member_test play a peer.
var RequestSum = requestSum

func TestAnswerWithoutSum(t *testing.T) {
	for name, tt := range map[string]struct {
		path   string
		status int
		want   error
	}{
		"success":                 {membershipPath, http.StatusOK, errNoSum},
		"removed":                 {membershipPath, http.StatusGone, errNoSum},
		"conflict":                {memberPath(2, "", nil), http.StatusConflict, errNoSum},
		"another cluster":         {membershipPath, http.StatusPreconditionFailed, nil},
		"down behind a proxy":     {membershipPath, http.StatusBadGateway, nil},
		"starting member of 0.14": {livesPath, http.StatusOK, nil},
	} {
		resp := &http.Response{StatusCode: tt.status, Request: httptest.NewRequest(http.MethodGet, tt.path, nil)}
		assert.Equal(t, tt.want, checkAnswer(resp, nil), name)
	}
}

func TestChangedCallToAPeerFails(t *testing.T) {
	for name, tt := range map[string]struct {
		from, to         string
		served, answered bool
	}{
		"intact":     {"", "", true, true},
		"the header": {sumHeader, "Left-Out", false, false},
		"the path":   {"members/2", "members/3", false, false},
		"the query":  {"force=0", "force=1", false, false},
		"the body":   {"question", "questiom", false, false},
		"the status": {"200 OK", "204 OK", true, false},
		"the answer": {"reply", "replx", true, false},
	} {
		change := func(b []byte) []byte { return bytes.ReplaceAll(b, []byte(tt.from), []byte(tt.to)) }
		var served atomic.Bool
		server := httptest.NewUnstartedServer(withSums(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			served.Store(true)
			fmt.Fprint(w, "reply")
		})))
		server.Listener = &garble.Listener{Listener: server.Listener, Change: change}
		server.Start()
		client := newPeerClient(nil, func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			return &garble.Conn{Conn: conn, Change: change}, err
		}, 1)
		status, _, err := client.do(t.Context(), http.MethodPost, server.URL+peerPrefix+"/members/2?force=0", "question")
		server.Close()
		assert.Equal(t, tt.served, served.Load(), name)
		assert.Equal(t, tt.answered, err == nil && status < 300, name)
	}
}
