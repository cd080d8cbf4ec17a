// Package remote reaches admin.Handler, for the commands raftctl and raftsql.
package remote

import (
	"context"
	"errors"
	"flag"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
)

// FlagNames lists the flags that Define adds.
const FlagNames = " group url url-file token token-file ca cert key insecure-token timeout"

// Flags say how to reach a cluster.
type Flags struct {
	Groups  []uint64
	Timeout time.Duration
	Dial    func(ctx context.Context, network, address string) (net.Conn, error) // set only by tests

	urls                                     []string
	urlFile, token, tokenFile, ca, cert, key string
	insecureToken                            bool
	program                                  string
	getenv                                   func(string) string
}

// Define adds the flags to a set, which has the name of the program. getenv gives the variables that stand in for them.
func (f *Flags) Define(set *flag.FlagSet, getenv func(string) string) {
	f.program = set.Name()
	f.getenv = getenv
	set.Func("url", "comma-separated `URLS` of the members' admin handlers", func(list string) error {
		f.urls = append(f.urls, cmdline.Items(list)...)
		if len(f.urls) == 0 {
			return errors.New("the list is empty: specify at least one URL")
		}
		return nil
	})
	set.StringVar(&f.urlFile, "url-file", "", "a `FILE` that lists the URLs of the admin handlers")
	set.StringVar(&f.token, "token", "", "the admin `TOKEN`; other users may see it in the process list")
	set.StringVar(&f.tokenFile, "token-file", "", "a `FILE` that holds the token")
	set.StringVar(&f.ca, "ca", "", "a `FILE` with the servers' CA certificate, for https")
	set.StringVar(&f.cert, "cert", "", "a `FILE` with a client certificate, if the servers require one")
	set.StringVar(&f.key, "key", "", "a `FILE` with the private key of the client certificate")
	set.BoolVar(&f.insecureToken, "insecure-token", false, "allow sending the token to remote servers over plain http")
	set.Func("group", "the `NUMBER` of the Raft group, on a multi-group Host", f.addGroups)
	set.Func("timeout", "give up after this `TIME`; by default, long calls end if they stall", cmdline.PositiveDuration(&f.Timeout))
}

// HasURLs reports whether a flag or a variable names URLs.
func (f *Flags) HasURLs() bool {
	list, err := f.setting("URL", strings.Join(f.urls, ","), f.urlFile)
	return list != "" || err != nil // Endpoints returns that error
}

func (f *Flags) addGroups(list string) error {
	items := cmdline.Items(list)
	if len(items) == 0 {
		return errors.New("the list of groups is empty")
	}
	for _, item := range items {
		group, err := strconv.ParseUint(item, 10, 64)
		if err != nil {
			return errors.New("the group must be a whole number")
		}
		f.Groups = append(f.Groups, group)
	}
	return nil
}

// AboutVariables is for the help.
const AboutVariables = `
The environment variables RAFTCTL_URL, RAFTCTL_URL_FILE, RAFTCTL_TOKEN,
RAFTCTL_TOKEN_FILE, RAFTCTL_CA, RAFTCTL_CERT and RAFTCTL_KEY set defaults for the
matching flags. Given several URLs, the first member that has a leader is used.
`
