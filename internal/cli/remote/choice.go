package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/replica/admin"
)

// Answer is the status that an endpoint has given.
type Answer struct {
	*Endpoint
	admin.Status
	Groups []admin.Group // only of a Host, and only if the caller adds them
	err    error
}

const (
	// StatusTimeout is how long an endpoint may take for its status, unless --timeout is set.
	StatusTimeout = 10 * time.Second
	// stragglers is how long choose waits for the other endpoints once it has a useful answer.
	stragglers = time.Second
)

const (
	rankFailed = iota
	rankOutside
	rankLeaderless
	rankDiffers
	rankUnfit
	rankTroubled
	rankReady
)

// rank is higher for a member that is more useful.
func (a *Answer) rank() int {
	switch {
	case a == nil || a.err != nil:
		return rankFailed
	case len(a.Members) == 0:
		return rankOutside
	case a.Leader == 0 && a.Totals == nil, a.waitsInVain():
		return rankLeaderless
	case a.Differs():
		return rankDiffers
	case a.Own().State == admin.StateUnfit:
		return rankUnfit
	case a.Own().State != admin.StateUp:
		return rankTroubled
	}
	return rankReady
}

// waitsInVain reports whether the member needs a snapshot of a diverged leader, which sends none.
func (a *Answer) waitsInVain() bool {
	isDivergedLeader := func(m admin.Member) bool { return m.ID == a.Leader && m.State == admin.StateDiverged }
	return a.Own().Cause == base.CauseAwaitsSnapshot && slices.ContainsFunc(a.Members, isDivergedLeader)
}

// Differs reports whether the member that has answered may have another state than the others.
func (a *Answer) Differs() bool {
	return a.Own().State == admin.StateDiverged || a.Own().Differs
}

// Choose asks all endpoints at once for their status, and returns the first of the most useful answers. So
// a change goes to one member that works, and is never sent twice.
func Choose(ctx context.Context, all []*Endpoint, timeout time.Duration) (*Answer, error) {
	return best(askAll(ctx, all, timeout))
}

// Each asks all endpoints for their status, and returns the answers. The error names those that have not given one.
func Each(ctx context.Context, all []*Endpoint, timeout time.Duration) (answers []*Answer, err error) {
	for _, a := range askAll(ctx, all, timeout) {
		if a.err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", a.URL, a.err))
		} else {
			answers = append(answers, a)
		}
	}
	return answers, err
}

// MayChange returns why the handler would refuse any change with these credentials, or nil.
func (a *Answer) MayChange() error {
	if a.Locked == nil {
		return nil
	}
	return errors.New(a.explain(a.Locked).Message)
}

// Find returns the endpoint of the member with this id, or nil.
func Find(ctx context.Context, all []*Endpoint, timeout time.Duration, id admin.ID) *Endpoint {
	for _, a := range askAll(ctx, all, timeout) {
		if a.err == nil && a.Asked == id {
			return a.Endpoint
		}
	}
	return nil
}

func askAll(ctx context.Context, all []*Endpoint, timeout time.Duration) []*Answer {
	timeout = cmp.Or(timeout, StatusTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	defer cancel()
	answers := make([]*Answer, len(all))
	arrived := make(chan *Answer)
	for i, e := range all {
		a := &Answer{Endpoint: e}
		answers[i] = a
		go func() {
			a.Status, a.err = e.Locate(ctx)
			arrived <- a
		}()
	}
	for range all {
		if (<-arrived).rank() > rankOutside {
			defer time.AfterFunc(stragglers, cancel).Stop()
		}
	}
	return answers
}

func best(answers []*Answer) (chosen *Answer, _ error) {
	var failures []error
	var named *Answer // the last one that has named its cluster
	for _, a := range answers {
		switch {
		case a.err != nil:
			failures = append(failures, fmt.Errorf("%s: %w", a.URL, a.err))
		case a.Cluster != "" && named != nil && a.Cluster != named.Cluster:
			return nil, &cli.Exit{Status: cli.ExitCritical, Text: fmt.Sprintf("%s is in cluster %s, but %s is in cluster %s%s",
				named.URL, named.Cluster, a.URL, a.Cluster, adviceOnClusters(answers))}
		case a.Cluster != "":
			named = a
		}
		if a.rank() > chosen.rank() {
			chosen = a
		}
	}
	if chosen == nil {
		return nil, errors.Join(failures...)
	}
	return chosen, nil
}

// adviceOnClusters ends the error for answers from several clusters. If they report a split, it quotes each side once.
func adviceOnClusters(answers []*Answer) string {
	var quoted []string
	var says string
	for _, a := range answers {
		if a.err == nil && a.Split != "" && !slices.Contains(quoted, a.Cluster) {
			quoted = append(quoted, a.Cluster)
			says += fmt.Sprintf("\nThe cluster at %s reports: %s.", a.URL, a.Split)
		}
	}
	if says == "" {
		return ": correct the URLs, or stop the members of the cluster that should not run"
	}
	return "." + says + "\nRun " + answers[0].program + " against one cluster at a time, by passing only its URLs to --url"
}
