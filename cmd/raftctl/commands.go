package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/cmdline"
)

// command describes a command for the parser and for the help.
type command struct {
	// name has one or two words. In args, brackets mark an optional argument, and dots a repeated one.
	name, args string
	flags      string // the names of its flags
	run        func(s *session, ctx context.Context, args []string) error
	summary    string
	details    string
}

const remoteFlags = " group url url-file token token-file ca cert key insecure-token timeout"

const aboutMember = "MEMBER is the address or the id of a member."

var commands = []*command{
	{"status", "", "json wait all" + remoteFlags, (*session).status, "who leads, who is in trouble, and what to do",
		"One member that answers is enough. For a Host, it lists the hosts and the groups,\nthose in trouble first; --group shows the members of one group.\nThe exit status is 0 if all is well, 4 for a warning or while a member joins,\nand 5 if it is critical."},
	{"ok-to-stop", "", "wait" + remoteFlags, (*session).okToStop, "ask whether a member may stop",
		"Give only the URL of that member. It may stop if the others are a working majority\nwithout it; for a Host, in all its groups. The exit status is 0 if so, 4 if not,\nand 1 if it does not answer. With --wait, an ok reserves the stop for a minute.\nWithout --wait, the answer reserves nothing."},
	{"members", "", "json" + remoteFlags, (*session).members, "list the members", ""},
	{"members list", "", "json" + remoteFlags, (*session).members, "", ""},
	{"members add", "[ID] ADDRESS", "non-voter force" + remoteFlags, (*session).add, "add a member",
		"Start it with Join and a new directory. Without ID, the host at ADDRESS is asked\nfor its id, for up to a minute. The command ends when the member has caught up.\nA member with Peers adds itself, and needs no command.\nFor a present member, this gives it a vote, or takes it with --non-voter."},
	{"members replace", "MEMBER [ID] ADDRESS", "non-voter force" + remoteFlags, (*session).replace, "add a member in place of another",
		aboutMember + " Start the new one as for add.\nOn a Host without --group, this applies to all groups of the host that is asked:\nrepeat it with the URL of each other host."},
	{"members remove", "MEMBER", "yes force" + remoteFlags, (*session).remove, "remove a member for good",
		aboutMember + " On a terminal, the command asks first."},
	{"members move", "MEMBER ADDRESS", remoteFlags, (*session).move, "give a member a new address",
		aboutMember + " Then restart it with the new address."},
	{"lead", "[MEMBER]", remoteFlags, (*session).lead, "hand leadership over", aboutMember + " Default: the best follower."},
	{"verify", "", remoteFlags, (*session).verify, "compare the states of the members", "The exit status is 5 if they differ. Without a replica.Digester, the bytes of snapshots\nare compared, which may differ for equal states."},
	{"snapshot", "", remoteFlags, (*session).snapshot, "let one member take a snapshot", "Give only the URL of that member."},
	{"backup", "FILE", "check force" + remoteFlags, (*session).backup, "save the state, or --check a backup",
		"Commands go on meanwhile. FILE appears only when it is complete and checked.\nFILE - is the standard output, or with --check the standard input."},
	{"restore", "FILE", "yes bare" + remoteFlags, (*session).restore, "replace the state of all members",
		"The members stay. A damaged backup changes nothing. FILE - is the standard input."},
	{"certs", "", "dir", (*session).listCerts, "list the certificates and their ends",
		"The exit status is 4 if one has less than a third of its life left, and 5 if one\nhas expired."},
	{"certs issue", "HOST...", "dir name days", (*session).issue, "make a certificate, and an authority",
		"Each HOST is a name, an IP address, host:port, *.domain, or a list of them. They\nare added to those that the certificate has. The authority is made if there is\nnone. Copy certs/members to each machine, for certs.Load. Keep certs/ca.key off\nthe servers. For a key that only one machine has, give --name."},
	{"certs renew", "", "dir days", (*session).renew, "renew all certificates", "Copy the directories again. The members need no restart."},
	{"certs rotate", "", "dir", (*session).rotate, "begin to replace the authority",
		"Run rotate, renew and drop-former, in this order. After each, copy the\ndirectories to all servers. The members need no restart."},
	{"certs drop-former", "", "dir", (*session).dropFormer, "stop trusting former authorities", "This is the last step after rotate and renew."},
	{"inspect", "DIR...", "json group", (*session).inspect, "show the logs of stopped members",
		"It marks the newest log. A DIR may also be a file with the output of\n\"inspect --json\" on another server."},
	{"recover", "DIR...", "yes group before", (*session).recover, "go on after a lost majority or a fatal command",
		"Stop all members that are left, and name all their directories. For those on\nother servers, name a file with the output of \"inspect --json\". The directory\nwith the newest log becomes a cluster of one member. The command first says what\nmay be lost. For a Host, name the groups that have lost their majority:\n--group 7,9. If a command stops all members, pass its index to --before."},
	{"version", "", "", (*session).version, "print the version of raftctl", ""},
}

// find returns the command with the longest name that the words begin with, or nil.
func find(words []string) (found *command, args []string) {
	for _, c := range commands { // a longer name comes later
		if name := strings.Fields(c.name); len(words) >= len(name) && slices.Equal(words[:len(name)], name) {
			found, args = c, words[len(name):]
		}
	}
	return found, args
}

func (c *command) checkCount(args []string) error {
	names := strings.Fields(c.args)
	required := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasPrefix(name, "[") })
	switch {
	case len(args) < len(required):
		return usagef("%s is missing: raftctl %s %s", strings.TrimSuffix(required[len(args)], "..."), c.name, c.args)
	case len(args) > len(names) && !strings.HasSuffix(c.args, "..."):
		return usagef("unexpected argument %q", args[len(names)])
	case slices.ContainsFunc(args, func(arg string) bool { return strings.TrimSpace(arg) == "" }):
		return usagef("an argument is empty")
	}
	return nil
}

// options holds the flags of all commands.
type options struct {
	before                                   uint64
	urls                                     []string
	urlFile, token, tokenFile, ca, cert, key string
	groups                                   []uint64
	timeout, wait                            time.Duration
	dir, name                                string
	days                                     int

	insecureToken, json, all, nonVoter, force, check, yes, bare bool
}

func (o *options) flags() *flag.FlagSet {
	set := flag.NewFlagSet("raftctl", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	set.Func("url", "the `URLS` of the admin handlers, with commas", func(list string) error {
		if o.urls = append(o.urls, cmdline.Items(list)...); len(o.urls) == 0 {
			return errors.New("the list is empty")
		}
		return nil
	})
	set.StringVar(&o.urlFile, "url-file", "", "a `FILE` that lists these URLs")
	set.StringVar(&o.token, "token", "", "the `TOKEN` for changes; other users may see a command line")
	set.StringVar(&o.tokenFile, "token-file", "", "a `FILE` that holds the token")
	set.StringVar(&o.ca, "ca", "", "a `FILE` with the authority of the servers, for https")
	set.StringVar(&o.cert, "cert", "", "a `FILE` with a certificate, if the servers demand one")
	set.StringVar(&o.key, "key", "", "a `FILE` with its key")
	set.BoolVar(&o.insecureToken, "insecure-token", false, "send the token to other servers without https, too")
	set.Func("group", "the `NUMBER` of a group of a Host", o.addGroups)
	set.Func("before", "drop the commands from this `INDEX` on", o.setBefore)
	set.Func("timeout", "give up after this `TIME`; by default, transfers have no limit", duration(&o.timeout))
	set.Func("wait", "wait for up to this `TIME` for the exit status 0", duration(&o.wait))
	set.BoolVar(&o.json, "json", false, "print JSON")
	set.BoolVar(&o.all, "all", false, fmt.Sprintf("list all groups of a Host, not only the first %d", shownGroups))
	set.BoolVar(&o.nonVoter, "non-voter", false, "the member never votes or leads")
	set.BoolVar(&o.force, "force", false, "overwrite a backup; change members even if no majority remains")
	set.BoolVar(&o.check, "check", false, "only read FILE, and say whether it is whole")
	set.BoolVar(&o.yes, "yes", false, "do not ask for confirmation")
	set.BoolVar(&o.bare, "bare", false, "FILE is no backup, but what the state machine's Restore reads")
	set.StringVar(&o.dir, "dir", "certs", "the `DIR` of the authority")
	set.StringVar(&o.name, "name", "members", "the `NAME` of the certificate's directory in DIR")
	set.IntVar(&o.days, "days", 365, "certificates last this `NUMBER` of days")
	return set
}

func (o *options) addGroups(list string) error {
	items := cmdline.Items(list)
	if len(items) == 0 {
		return errors.New("it is empty")
	}
	for _, item := range items {
		group, err := strconv.ParseUint(item, 10, 64)
		if err != nil {
			return errors.New("a group is a whole number")
		}
		o.groups = append(o.groups, group)
	}
	return nil
}

func duration(d *time.Duration) func(string) error {
	return func(text string) (err error) {
		if *d, err = time.ParseDuration(text); err != nil || *d <= 0 {
			return errors.New("it needs a positive number and a unit, as 90s or 5m")
		}
		return nil
	}
}

const aboutVariables = `
RAFTCTL_URL, _URL_FILE, _TOKEN, _TOKEN_FILE, _CA, _CERT and _KEY stand in for the
flags with these names. Of several URLs, the first whose member has a leader is used.
`

const aboutAll = `
Flags may stand anywhere. "raftctl help COMMAND" lists them. For example:

  export RAFTCTL_URL=https://a.example:8000/raft/,https://b.example:8000/raft/
  export RAFTCTL_CA=certs/ca.crt RAFTCTL_TOKEN_FILE=token
  raftctl status

Exit status: 0 success, 1 failure, 2 wrong command line, 3 the call may have had
an effect, 4 the cluster needs repair, 5 it is critical: no leader, or states differ.
`

// help prints the help for a command, or for all if it is nil.
func (s *session) help(c *command) {
	if c == nil {
		s.printf("Raftctl watches and manages a cluster of package replica.\n")
		s.listCommands("")
		s.printf("%s", aboutAll)
		return
	}
	s.printf("%s\n", strings.TrimSpace("Usage: raftctl "+c.name+" "+c.args))
	for _, text := range []string{c.summary, c.details} {
		if text != "" {
			s.printf("\n%s%s.\n", strings.ToUpper(text[:1]), strings.TrimSuffix(text[1:], "."))
		}
	}
	s.listCommands(c.name + " ")
	s.printf("\n")
	set := new(options).flags()
	for name := range strings.FieldsSeq(c.flags) {
		f := set.Lookup(name)
		value, usage := flag.UnquoteUsage(f)
		if f.DefValue != "" && f.DefValue != "false" {
			usage += " (" + f.DefValue + ")"
		}
		s.printf("  %-18s %s\n", "--"+name+" "+value, usage)
	}
	if strings.HasSuffix(c.flags, remoteFlags) {
		s.printf("%s", aboutVariables)
	}
}

func (s *session) listCommands(prefix string) {
	gap := "\n"
	for _, c := range commands {
		if strings.HasPrefix(c.name, prefix) && c.summary != "" {
			s.printf("%s  %-34s %s\n", gap, c.name+" "+c.args, c.summary)
			gap = ""
		}
	}
}
