package admin_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestKeepAliveBeginsAfterTheUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for _, tt := range []struct {
			every   string
			outcome error
			status  int
			body    string
		}{
			{"2s", nil, 200, `^\n{3}{"message"`},
			{"2s", replica.ErrUnknownOutcome, 200, `^\n{3}{"error".*"unknown_outcome":true`},
			{"1m", replica.ErrUnknownOutcome, 504, `^{`},
			{"", replica.ErrUnknownOutcome, 504, `^{`},
			{"often", nil, 400, "give a duration"},
		} {
			options := withToken
			options.Restore = func(_ context.Context, _ uint64, r io.Reader) error {
				time.Sleep(5 * time.Second)
				_, _ = io.Copy(io.Discard, r)
				time.Sleep(6 * time.Second)
				return tt.outcome
			}
			w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/restore?keepalive="+tt.every, strings.NewReader("state"))
			r.Header.Set("Authorization", "Bearer "+token)
			admin.Handler(c.Member(1), options).ServeHTTP(w, r)
			assert.Equal(t, tt.status, w.Code, tt.every)
			assert.Regexp(t, tt.body, w.Body.String())
			assert.Equal(t, tt.status == 200, w.Flushed)
		}
	})
}
