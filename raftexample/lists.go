package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/raftnode"
)

// If a flag with a list is given several times, its lists are joined. A list may come from a file
// with one item on each line.

// listFlag is a list of strings. The first use of the flag replaces the default.
type listFlag struct {
	items []string
	given bool
}

func (f *listFlag) Set(list string) error {
	more := cmdline.Items(list)
	if len(more) == 0 {
		return errors.New("the list is empty")
	}
	if !utf8.ValidString(strings.Join(more, "")) {
		return errNotUTF8
	}
	if !f.given {
		f.items, f.given = nil, true
	}
	f.items = append(f.items, more...)
	return nil
}

// clusterFlag is a list of members: 1=http://host:12379,2=http://...
type clusterFlag struct{ members []api.Member }

var errNotUTF8 = errors.New("the member list is not valid UTF-8: type the list by hand, or save the file that it comes " +
	"from as UTF-8")

var blanksAroundEqual = regexp.MustCompile(`\s*=\s*`)

func (f *clusterFlag) Set(list string) error {
	parts := cmdline.Items(blanksAroundEqual.ReplaceAllString(list, "="))
	if len(parts) == 0 {
		return errors.New("the list names no members")
	}
	if !utf8.ValidString(strings.Join(parts, "")) {
		return errNotUTF8
	}
	for _, part := range parts {
		id, url, ok := strings.Cut(part, "=")
		n, err := strconv.ParseUint(id, 10, 64)
		if !ok || err != nil || n == 0 {
			return fmt.Errorf("%q is not of the form 1=http://host:12379", part)
		}
		// Accept an unspecified address such as 0.0.0.0 here. Earlier versions accepted such addresses, so
		// an existing member may have one. For a member without data, a later check refuses the address.
		if err := raftnode.CheckPeerURL(url); err != nil && !errors.Is(err, raftnode.ErrUnspecified) {
			return err
		}
		if err := f.add(api.Member{ID: n, URL: url}); err != nil {
			return err
		}
	}
	slices.SortFunc(f.members, func(a, b api.Member) int { return cmp.Compare(a.ID, b.ID) })
	return nil
}

// add adds a member. The list may name a member twice if the address is the same.
func (f *clusterFlag) add(m api.Member) error {
	at := slices.IndexFunc(f.members, func(known api.Member) bool { return known.ID == m.ID })
	if at < 0 {
		f.members = append(f.members, m)
	} else if url := f.members[at].URL; url != m.URL {
		return fmt.Errorf("member %d is given twice, at %s and at %s", m.ID, url, m.URL)
	}
	return nil
}
