package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/remote"
	"github.com/raft/raft/replica/admin"
)

const aboutBootstrap = "Run this once, when the cluster is new. If it has run before, and its members wait with\n" +
	"empty directories, check the volumes and the other servers instead.\n" +
	"Every URL must respond, and gets the request. The cluster begins once all its initial\n" +
	"members are running. Repeat the command if those that you asked restart before that.\n" +
	"The exit status is 4, and nothing is changed, if a member already has data."

func (s *session) bootstrap(ctx context.Context, _ []string) error {
	endpoints, err := s.Endpoints()
	if err != nil {
		return err
	}
	var all []*remote.Answer
	var refusal error
	s.repeat(ctx, func() bool {
		all, err = remote.Each(ctx, endpoints, s.Timeout)
		refusal = whyNotNew(all)
		return err == nil || refusal != nil
	})
	switch {
	case refusal != nil:
		return refusal
	case err != nil:
		return fmt.Errorf("nothing was changed, because a member that does not respond may have data: %w", err)
	}
	return s.requestBootstrap(ctx, all)
}

// whyNotNew returns why these members must not, or cannot, be asked for a new cluster; or nil.
func whyNotNew(all []*remote.Answer) error {
	for _, a := range all {
		if a.Empty {
			continue
		}
		why := "has data"
		if len(a.Members) == 0 { // it has stopped, or its release has no such field
			why = "does not report that its directory is empty"
		}
		return &cli.Exit{Status: cli.ExitWarning, Text: fmt.Sprintf("nothing was changed, because the member at %s %s. "+
			"Its status: %s", a.URL, why, a.Summary)}
	}
	for _, a := range all {
		if err := a.MayChange(); err != nil {
			return fmt.Errorf("%s: %w", a.URL, err)
		}
	}
	return nil
}

// requestBootstrap asks each member. Some may have Join, as long as another one accepts.
func (s *session) requestBootstrap(ctx context.Context, all []*remote.Answer) error {
	var joining []error
	for _, a := range all {
		var result admin.Result
		err := s.Post(ctx, a, "bootstrap", nil, http.NoBody, &result)
		switch refusal, _ := errors.AsType[*admin.Error](err); {
		case refusal != nil && refusal.Joins:
			joining = append(joining, fmt.Errorf("%s: %w", a.URL, err))
		case refusal != nil:
			return fmt.Errorf("%s: %w", a.URL, err)
		case err != nil:
			return err
		}
	}
	if len(joining) == len(all) {
		return errors.Join(joining...)
	}
	s.Printf("The request is made. The new cluster begins once all its initial members are running.\n" +
		"If it does not, \"raftctl status\" says why.\n")
	return nil
}
