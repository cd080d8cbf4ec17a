package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/httpapi"
)

const putUsage = `raftexample put KEY [VALUE] writes VALUE or standard input; prints the revision.

  --create           only if there is no such key
  --if-revision N    only if the key has that revision
` + encodedUsage + remoteUsage

// revisionFlag declares --if-revision, and returns its condition.
//
// The flag refuses revision 0, with an error message that ends with notZero. A script may pass 0
// after it found no key, and must not get an unconditional write by accident.
func revisionFlag(set *flag.FlagSet, notZero string) *api.Condition {
	condition := &api.Condition{}
	set.Func("if-revision", "", func(text string) error {
		revision, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return errors.New("expected a revision number, as printed by get --revision")
		}
		if revision == 0 {
			return errors.New("no key has that revision" + notZero)
		}
		*condition = api.Condition{Kind: api.IfRevision, Revision: revision}
		return nil
	})
	return condition
}

const encodedUsage = `  --encoded          KEY is percent-encoded (such as %0A), as list prints it
`

// encodedKey returns the key in a form that fits on a line of text. It percent-encodes % and all
// bytes that are not printable text.
func encodedKey(key string) string {
	var line strings.Builder
	for len(key) > 0 {
		r, size := utf8.DecodeRuneInString(key)
		if r == '%' || r == utf8.RuneError && size == 1 || !unicode.IsPrint(r) {
			for i := range size {
				fmt.Fprintf(&line, "%%%02X", key[i])
			}
		} else {
			line.WriteString(key[:size])
		}
		key = key[size:]
	}
	return line.String()
}

func keyOf(arg string, encoded bool) (string, error) {
	if !encoded {
		return arg, nil
	}
	key, err := url.PathUnescape(arg)
	if err != nil {
		return "", usagef("--encoded: %w", err)
	}
	return key, nil
}

func readValue(s streams) ([]byte, error) {
	if cmdline.IsTerminal(s.in) && cmdline.IsTerminal(s.err) {
		_, _ = fmt.Fprintln(s.err, "Type the value, and end it with Enter and Ctrl-D. Ctrl-C writes nothing.")
	}
	return io.ReadAll(io.LimitReader(s.in, httpapi.MaxValueBytes+1))
}

func putCommand(set *flag.FlagSet) task {
	create := set.Bool("create", false, "")
	encoded := set.Bool("encoded", false, "")
	condition := revisionFlag(set, ": --create puts a value only if there is no such key")
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, args []string, s streams) error {
		if *create && condition.Kind == api.IfRevision {
			return usagef("--create and --if-revision: give only one of them")
		}
		if *create {
			condition.Kind = api.IfAbsent
		}
		key, err := keyOf(args[0], *encoded)
		if err != nil {
			return err
		}
		var value []byte
		if len(args) == 2 {
			value = []byte(args[1])
		} else if value, err = readValue(s); err != nil {
			return err
		}
		revision, err := c.Put(ctx, key, value, *condition)
		if err == nil {
			s.printf("%d\n", revision)
		}
		return err
	})
}

const getUsage = `raftexample get KEY prints the key's raw value. On a terminal, it quotes a value
that has line ends or other control characters.

  --stale            read the member's local state, which may be out of date
  --revision         print the revision instead of the value
` + encodedUsage + remoteUsage

func getCommand(set *flag.FlagSet) task {
	stale := set.Bool("stale", false, "")
	revision := set.Bool("revision", false, "")
	encoded := set.Bool("encoded", false, "")
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, args []string, s streams) error {
		key, err := keyOf(args[0], *encoded)
		if err != nil {
			return err
		}
		value, err := c.Get(ctx, key, *stale)
		if err != nil {
			return err
		}
		if *revision {
			s.printf("%d\n", value.Revision)
			return nil
		}
		if text := string(value.Data); cmdline.IsTerminal(s.out) && printable.Line(text) != text {
			s.printf("%q\n", text)
			return nil
		}
		_, err = s.out.Write(value.Data)
		return err
	})
}

const delUsage = `raftexample del KEY deletes a key, whether or not it is there.

  --if-revision N    only if the key has that revision
` + encodedUsage + remoteUsage

func delCommand(set *flag.FlagSet) task {
	condition := revisionFlag(set, "")
	encoded := set.Bool("encoded", false, "")
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, args []string, _ streams) error {
		key, err := keyOf(args[0], *encoded)
		if err != nil {
			return err
		}
		return c.Delete(ctx, key, *condition)
	})
}

const listUsage = `raftexample list [PREFIX] prints revisions and keys, in order. %, and bytes that
are not printable, are percent-encoded: give such keys with --encoded.

  --values    also print the values, in quotes
` + remoteUsage

func listCommand(set *flag.FlagSet) task {
	values := set.Bool("values", false, "")
	return asking(remoteFlags(set), func(ctx context.Context, c *client.Client, args []string, s streams) error {
		return c.List(ctx, strings.Join(args, ""), *values, func(item api.Item) error {
			s.printf("%d\t%s", item.Revision, encodedKey(string(item.Key)))
			if *values {
				s.printf("\t%q", item.Data)
			}
			s.printf("\n")
			return nil
		})
	})
}
