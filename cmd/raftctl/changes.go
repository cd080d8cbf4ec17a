package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/cli/remote"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/replica/admin"
)

func (s *session) add(ctx context.Context, args []string) error {
	return s.admit(ctx, "add", "", args)
}

func (s *session) replace(ctx context.Context, args []string) error {
	return s.admit(ctx, "replace", args[0], args[1:])
}

func (s *session) remove(ctx context.Context, args []string) error {
	a, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	if err := checkRemovable(&a.Status, strings.TrimSpace(args[0])); err != nil && !s.force {
		return refusef("%v. If its data is lost, use --force, which %s", err, engine.ForceEffect)
	}
	// Unlike restore, this needs no --yes in a script.
	if !s.yes && cmdline.IsTerminal(s.In) && cmdline.IsTerminal(s.Err) {
		s.Notef("Member %s will be removed permanently, and cannot rejoin with its current data.\n", nameOf(a, args[0]))
		if err := s.confirm(ctx); err != nil {
			return err
		}
	}
	return s.changeAt(ctx, a, "remove", admin.Change{Member: args[0]})
}

// checkRemovable keeps a member that may have the last intact state. The cluster does that itself, unless both its leader
// and the member that gets the request run 0.14.
func checkRemovable(st *admin.Status, member string) error {
	mayBeIntact := func(m admin.Member) bool { return isNamed(m, member) && m.Role != admin.RoleJoining && !isCorrupt(m) }
	if st.Totals != nil || !slices.ContainsFunc(st.Members, mayBeIntact) {
		return nil
	}
	return checkIntactOther(st, mayBeIntact)
}

// nameOf returns both the address and the id of a member, given one of them.
func nameOf(a *remote.Answer, member string) string {
	for _, m := range a.Members {
		if isNamed(m, member) {
			return fmt.Sprintf("%s (id %d)", m.Address, m.ID)
		}
	}
	return member
}

func (s *session) move(ctx context.Context, args []string) error {
	return s.change(ctx, "move", admin.Change{Member: args[0], Address: args[1]})
}

func (s *session) lead(ctx context.Context, args []string) error {
	return s.change(ctx, "lead", admin.Change{Member: strings.Join(args, "")})
}

func (s *session) verify(ctx context.Context, _ []string) error {
	return s.change(ctx, "verify", admin.Change{})
}

func (s *session) snapshot(ctx context.Context, _ []string) error {
	return s.change(ctx, "snapshot", admin.Change{})
}

// admit takes the arguments "[ID] ADDRESS" of a new member. Without an ID, the id is 0. replaced may be empty.
func (s *session) admit(ctx context.Context, route, replaced string, args []string) error {
	c := admin.Change{Member: replaced, Address: args[len(args)-1]}
	id, err := strconv.ParseUint(strings.TrimSpace(args[0]), 10, 64)
	switch hasID := len(args) == 2; {
	case hasID && (err != nil || id == 0):
		return cli.Usagef("%q is not a valid ID: specify the Config.ID of the new member (a positive integer), or omit it", args[0])
	case hasID:
		c.ID = admin.ID(id)
	case err == nil:
		return cli.Usagef("ADDRESS is missing: specify the address at which other members reach member %s", args[0])
	}
	return s.change(ctx, route, c)
}

func (s *session) change(ctx context.Context, route string, c admin.Change) error {
	a, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	return s.changeAt(ctx, a, route, c)
}

func (s *session) changeAt(ctx context.Context, a *remote.Answer, route string, c admin.Change) error {
	c.NonVoter, c.Force = s.nonVoter, s.force
	body, err := json.Marshal(c)
	if err != nil {
		return err
	}
	p := s.StartProgress(func(int64) string { return "waiting for " + a.URL.Host })
	err = s.post(ctx, a, route, nil, bytes.NewReader(body), p)
	if refusal, is := errors.AsType[*admin.Error](err); is && refusal.Code == admin.CodeLastCopy {
		return refusef("%v", err)
	}
	return err
}

// post makes a call that may change the cluster, ends p, and prints the result.
func (s *session) post(ctx context.Context, a *remote.Answer, route string, parameters url.Values, body io.Reader, p *cli.Progress) error {
	var result admin.Result
	err := s.Post(ctx, a, route, parameters, body, &result)
	p.End()
	if err == nil {
		s.Printf("%s\n", result.Message)
	}
	return err
}
