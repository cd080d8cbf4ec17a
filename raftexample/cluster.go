package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"text/tabwriter"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/raftnode"
)

const membersUsage = `raftexample members prints the members, or changes them:

  members add ID URL    add a member at this peer URL, or move or promote it
  members remove ID     remove a member: it stops, and its id cannot be reused
  members lead ID       transfer leadership to this member

  --learner    add the member as a learner (non-voter), or demote it to one
  --force      add or remove even if that may cost the cluster its majority
` + remoteUsage

func membersCommand(set *flag.FlagSet) task {
	learner, force := set.Bool("learner", false, ""), set.Bool("force", false, "")
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, args []string, s streams) error {
		if len(args) == 0 {
			return printMembers(ctx, c, s)
		}
		if len(args) < 2 {
			return usagef("%s: expected add, remove or lead, followed by a member id", args[0])
		}
		id, err := strconv.ParseUint(args[1], 10, 64)
		if err != nil || id == 0 {
			return usagef("%q is not the id of a member", args[1])
		}
		safety := api.Checked
		if *force {
			safety = api.Forced
		}
		switch {
		case args[0] == "add" && len(args) == 2:
			err := c.SetMember(ctx, id, "", *learner, safety)
			if refusal, ok := errors.AsType[*client.Error](err); ok && refusal.Code == api.CodeInvalid {
				return usagef("member %d is new: give its peer URL, as in members add %d http://host:12379", id, id)
			}
			return err
		case args[0] == "add" && len(args) == 3:
			if err := raftnode.CheckPeerURL(args[2]); err != nil {
				return usagef("%w", err)
			}
			return c.SetMember(ctx, id, args[2], *learner, safety)
		case args[0] == "remove" && len(args) == 2:
			return c.RemoveMember(ctx, id, safety)
		case args[0] == "lead" && len(args) == 2:
			return c.TransferLeader(ctx, id)
		}
		return usagef("unexpected arguments: %q", args)
	})
}

func printMembers(ctx context.Context, c *client.Client, s streams) error {
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	w := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "ID\tROLE\tURL")
	for _, m := range members {
		printable.Fprintf(w, "%d\t%s\t%s\n", m.ID, m.Role, m.URL)
	}
	return w.Flush()
}

const bootstrapUsage = `raftexample bootstrap lets a new cluster begin. Members on loopback do not need
it. Run it once, never from a start script: if a cluster that has run before
asks for it, its volumes are missing.

List all members in --endpoints. The command fails if one of them has data, or
does not respond. The request lasts until the first of them stops.
` + remoteUsage

func bootstrapCommand(set *flag.FlagSet) task {
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, _ []string, _ streams) error {
		return c.Bootstrap(ctx)
	})
}

const healthUsage = `raftexample health fails unless the member is healthy. Use it in health checks.

  --endpoints 127.0.0.1:12380   the default for this command; all endpoints must
                                be healthy
` + remoteUsage

func healthCommand(set *flag.FlagSet) task {
	r := remoteFlagsWith(set, "127.0.0.1:12380")
	return asking(r, func(ctx context.Context, c *client.Client, _ []string, s streams) error {
		var sick []error
		for _, endpoint := range c.Endpoints() {
			if err := c.Health(ctx, endpoint); err != nil {
				sick = append(sick, err)
				continue
			}
			s.printf("%s is healthy\n", endpoint)
		}
		return errors.Join(sick...)
	})
}
