package admin_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

func TestChangesByAddressAndByID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		on := c.on(2)
		role := func(server uint64) admin.Role { return memberAt(t, on.status(), c.Address(server)).Role }
		c.Start(4)
		on.post("add", admin.Change{ID: 4, Address: c.Address(4), NonVoter: true})
		require.Equal(t, admin.RoleNonVoter, role(4))
		on.post("add", admin.Change{Member: c.Address(4)})
		require.Equal(t, admin.RoleFollower, role(4))
		on.post("lead", admin.Change{Member: "4"})
		require.Equal(t, admin.RoleLeader, role(4))
		c.Kill(3)
		time.Sleep(2 * time.Second)
		on.post("lead", admin.Change{})
		require.Contains(t, []admin.ID{1, 2}, on.status().Leader, "the best other voter")
		c.Start(5)
		on.post("replace", admin.Change{Member: " " + c.Address(3) + "\n", ID: 5, Address: c.Address(5)})
		on.post("remove", admin.Change{Member: c.Address(4)})
		require.Equal(t, []any{admin.OK, 3}, []any{on.status().Level, on.status().Voters})
		require.Equal(t, "The states of the members are equal.", on.post("verify", admin.Change{}))
		on.post("snapshot", admin.Change{})
		require.NotZero(t, c.Member(2).Status().Snapshot)
		on.post("move", admin.Change{Member: "5", Address: c.Address(6)})
		require.Equal(t, admin.ID(5), memberAt(t, on.status(), c.Address(6)).ID)
	})
}

func TestChangesRefuseALongAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		on := newCluster(t).on(2)
		for route, fields := range map[string]string{"add": `"id": "4"`, "replace": `"member": "3"`, "move": `"member": "3"`} {
			change := fmt.Sprintf(`{%s, "address": %q}`, fields, strings.Repeat("a", 1025))
			e := decode[admin.Error](t, on.send(http.MethodPost, route, change), http.StatusConflict)
			require.Contains(t, e.Message, "has 1025 bytes, more than the limit of 1024", route)
		}
	})
}

func TestChangesNeedNoID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		on := c.on(2)
		time.AfterFunc(5*time.Second, func() { c.Start(4) })
		on.post("add", admin.Change{Address: c.Address(4)})
		require.Equal(t, admin.ID(4), memberAt(t, on.status(), c.Address(4)).ID)
		c.Start(5)
		for range 2 {
			on.post("replace", admin.Change{Member: "3", Address: c.Address(5)})
		}
		c.Kill(5) // a present member need not answer
		on.post("add", admin.Change{Address: c.Address(5), NonVoter: true})
		require.Equal(t, admin.RoleNonVoter, memberAt(t, on.status(), c.Address(5)).Role)
		require.Len(t, on.status().Members, 4)
	})
}

func TestReplaceOfHostNeedsNoID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := rafttest.NewNetwork(t, 3)
		on := client{t, admin.Handler(startHost(t, network, 1, 2), withToken)}
		startHost(t, network, 2, 2)
		startHost(t, network, 3, 2)
		on.await("status", http.StatusOK, "none in trouble")
		change := fmt.Sprintf(`{"member": "3", "address": %q}`, network.Address(4))
		e := decode[admin.Error](t, on.send(http.MethodPost, "replace", change), http.StatusBadRequest)
		require.Contains(t, e.Message, "gave up after 1m0s")
		startHost(t, network, 4, 2)
		for range 2 {
			on.post("replace", admin.Change{Member: "3", Address: network.Address(4)})
		}
		require.Equal(t, admin.ID(4), memberAt(t, on.status(), network.Address(4)).ID)
	})
}

func TestAddDoesNotTakeANewMemberForTheLostOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		require.NoError(t, c.Member(1).Lead(t.Context(), 1))
		c.Kill(3)
		c.Wipe(3)
		c.Start(3, func(cfg *replica.Config) { cfg.ID, cfg.Members, cfg.Address, cfg.Join = 0, nil, c.Address(3), true })
		c.on(1).await("status", http.StatusOK, "lost its disk")
		e := decode[admin.Error](t, c.on(1).send(http.MethodPost, "add", fmt.Sprintf(`{"address": %q}`, c.Address(3))), http.StatusBadRequest)
		require.Contains(t, e.Message, "use replace instead of add")
		c.on(1).post("replace", admin.Change{Member: c.Address(3), Address: c.Address(3)})
	})
}

func TestReplaceWithPeersNeedsNoID(t *testing.T) {
	for name, server := range map[string]uint64{"same address": 3, "other address": 4} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, rafttest.Peers(3))
				former := admin.ID(c.Member(3).Status().ID)
				c.Kill(3)
				c.Wipe(3)
				c.on(2).await("status", http.StatusOK, "restart it with an empty disk")
				time.AfterFunc(5*time.Second, func() { c.Start(server) })
				c.on(2).post("replace", admin.Change{Member: c.Address(3), Address: c.Address(server)})
				s := c.on(2).status()
				require.Equal(t, []any{admin.OK, 3}, []any{s.Level, len(s.Members)})
				require.NotEqual(t, former, memberAt(t, s, c.Address(server)).ID)
			})
		})
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.Kill(3)
		time.Sleep(2 * time.Second)
		for _, test := range []struct {
			request, body string
			status        int
			text          string
		}{
			{"GET remove", "", 405, "POST"},
			{"POST status", "", 405, "GET"},
			{"POST ", "", 405, "GET"},
			{"HEAD backup", "", 405, "GET"},
			{"GET nothing", "", 404, "no route"},
			{"GET groups", "", 404, "not a Host"},
			{"POST remove?group=2", `{"member": "3"}`, 404, "leave the group out"},
			{"GET status?group=-1", "", 400, "whole number"},
			{"POST remove", "", 400, `"member" is missing`},
			{"POST remove", "member=3", 400, "must be JSON"},
			{"POST remove", `{"member": "3", "forse": true}`, 400, "forse"},
			{"POST remove", `{"member": "3"} {}`, 400, "follows"},
			{"POST remove", `{"member": "3"`, 400, "must be JSON"},
			{"POST remove", strings.Repeat(" ", 1<<17), 400, "more than"},
			{"POST remove", `{"member": "elsewhere:1"}`, 404, c.Address(1)},
			{"POST remove", `{"member": "2"}`, 409, "majority"},
			{"POST add", `{"id": 1e3, "address": "a:1"}`, 400, "1e3 is not a valid id"},
			{"POST add", `{"id": 4}`, 400, `"address" is missing`},
			{"POST add", `{"address": "a:1"}`, 400, "no host at a:1 has responded with its member id"},
			{"POST add?timeout=5", "", 400, "such as 30s"},
			{"POST add?timeout=5s", fmt.Sprintf(`{"id": 4, "address": %q}`, c.Address(4)), 504, "has not caught up"},
			{"POST lead", `{"member": "3"}`, 504, "has not become the leader"},
			{"POST restore", "", 403, "Options.Restore"},
		} {
			method, route, _ := strings.Cut(test.request, " ")
			e := decode[admin.Error](t, c.on(1).send(method, route, test.body), test.status)
			require.Contains(t, e.Message, test.text, test.request)
			require.Equal(t, test.status == 504, e.UnknownOutcome, test.request)
		}
		c.Kill(2)
		for method, route := range map[string]string{http.MethodGet: "backup", http.MethodPost: "verify"} {
			e := decode[admin.Error](t, c.on(1).send(method, route, ""), http.StatusServiceUnavailable)
			require.Contains(t, e.Message, "gave up after 10s without a leader")
		}
	})
}

func FuzzID(f *testing.F) {
	for _, seed := range []string{`1`, `"18446744073709551615"`, `"18446744073709551616"`, `-1`, `null`, `" 7 "`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var id, again admin.ID
		if json.Unmarshal(data, &id) != nil {
			return
		}
		text, err := json.Marshal(id)
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf(`"%d"`, id), string(text))
		require.NoError(t, json.Unmarshal(text, &again))
		require.Equal(t, id, again)
	})
}

func TestRouteKeepsTheLastIntactState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.do(1)
		c.Member(2).ReportFlaw(io.ErrUnexpectedEOF)
		c.Member(3).ReportFlaw(io.ErrUnexpectedEOF)
		refusal := decode[admin.Error](t, c.on(2).send(http.MethodPost, "remove", `{"member": "1"}`), http.StatusConflict)
		require.Equal(t, admin.CodeLastCopy, refusal.Code)
		c.on(2).post("remove", admin.Change{Member: "1", Force: true})
	})
}
