package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
)

const statusUsage = `raftexample status prints each endpoint's status, and lists the members that
were not reached at any endpoint. It fails if no leader responds.

  --json    print each endpoint's response or error as JSON
` + remoteUsage

// endpointState is what an endpoint answers, in the form of status --json.
type endpointState struct {
	Endpoint string               `json:"endpoint"`
	Status   *client.MemberStatus `json:"status,omitempty"` // nil after an error
	Error    string               `json:"error,omitempty"`
	err      error
}

func stateOf(ctx context.Context, c *client.Client, endpoint string) endpointState {
	status, err := c.MemberStatus(ctx, endpoint)
	if err != nil {
		return endpointState{Endpoint: endpoint, Error: err.Error(), err: err}
	}
	return endpointState{Endpoint: endpoint, Status: &status}
}

func statusCommand(set *flag.FlagSet) task {
	asJSON := set.Bool("json", false, "")
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, _ []string, s streams) error {
		states := make([]endpointState, len(c.Endpoints()))
		var all sync.WaitGroup
		for i, endpoint := range c.Endpoints() {
			all.Go(func() { states[i] = stateOf(ctx, c, endpoint) })
		}
		all.Wait()
		show := printStates
		if *asJSON {
			show = func(states []endpointState, s streams) error { return printable.WriteJSON(s.out, states, "  ") }
		}
		if err := show(states, s); err != nil {
			return err
		}
		leads := func(st endpointState) bool { return st.Status != nil && st.Status.Role == "leader" }
		if !slices.ContainsFunc(states, leads) {
			return errors.New("no leader answers at any of the endpoints")
		}
		return nil
	})
}

func printStates(states []endpointState, s streams) error {
	w := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "ENDPOINT\tID\tROLE\tTERM\tLEADER\tAPPLIED\tCOMMIT\tFIRST\tLAST\tVERSION")
	var answers []*client.MemberStatus
	var errs []error
	for _, state := range states {
		st := state.Status
		if st == nil {
			errs = append(errs, state.err)
			printable.Fprintf(w, "%s%s\n", state.Endpoint, printable.Own(strings.Repeat("\t-", 9)))
			continue
		}
		answers = append(answers, st)
		printable.Fprintf(w, "%s\t%d\t%s\t%d\t%d\t%d\t%d\t%d\t%d\t%s\n", state.Endpoint,
			st.ID, roleOf(st), st.Term, st.Leader, st.Applied, st.Commit, st.FirstIndex, st.LastIndex, cmp.Or(st.Version, "-"))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := errors.Join(errs...); err != nil {
		s.printf("%v\n%s", err, advice(err))
	}
	if len(answers) > 0 {
		printOthers(answers, s)
	}
	return nil
}

// roleOf returns the member's role, or "learner" for a follower without a vote.
func roleOf(st *client.MemberStatus) string {
	learner := func(m api.Member) bool { return m.ID == st.ID && m.Role == api.RoleLearner }
	if st.Role == "follower" && slices.ContainsFunc(st.Members, learner) {
		return "learner"
	}
	return st.Role
}

// printOthers prints the members for which no endpoint has answered. They are down, were never
// started, or serve clients at an address that is not in --endpoints.
func printOthers(states []*client.MemberStatus, s streams) {
	latest := slices.MaxFunc(states, func(a, b *client.MemberStatus) int { return cmp.Compare(a.Applied, b.Applied) })
	heard := map[uint64]string{}
	for _, st := range states {
		for _, p := range st.Peers { // empty except on the leader
			heard[p.ID] = ", and the leader has no contact with it"
			if p.Active && p.Match > 0 { // Active alone is not enough: it starts as true for a new member
				heard[p.ID] = ", but the leader is in contact with it"
			}
		}
	}
	for _, m := range latest.Members {
		if !slices.ContainsFunc(states, func(st *client.MemberStatus) bool { return st.ID == m.ID }) {
			s.printf("member %d, %s at %s: not reached at any endpoint%s\n", m.ID, m.Role, m.URL, heard[m.ID])
		}
	}
}
