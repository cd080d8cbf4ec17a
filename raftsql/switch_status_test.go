package raftsql_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica/admin"
)

func TestSwitchAwaitsUpgradesWithoutWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app, _ := adder(addNote, notes)
		c := newFormerCluster(t, app)
		handler := c.upgrade(1, app).Handler(admin.Options{})
		settledStatus := func() (s admin.Status) {
			time.Sleep(10 * time.Second)
			answer := httptest.NewRecorder()
			handler.ServeHTTP(answer, httptest.NewRequest("GET", "/raft/status", nil))
			require.NoError(t, json.Unmarshal(answer.Body.Bytes(), &s))
			return s
		}
		for _, next := range []uint64{2, 3} {
			s := settledStatus()
			assert.Equal(t, admin.OK, s.Level)
			assert.Contains(t, fmt.Sprint(s.Advice), c.Address(next)+" has not been upgraded")
			require.NoError(t, c.Stop(next))
			assert.Equal(t, admin.Warning, settledStatus().Level, "a member is down")
			c.upgrade(next, app)
		}
		s := settledStatus()
		assert.Equal(t, admin.OK, s.Level)
		assert.Empty(t, s.Advice)
	})
}
