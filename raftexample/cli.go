package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftexample/client"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/certs"
)

type streams struct {
	in       io.Reader
	out, err io.Writer
}

func (s streams) printf(format string, args ...any) { printable.Fprintf(s.out, format, args...) }

// errUsage marks errors in the command line.
var errUsage = errors.New("see -h")

func usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %w", fmt.Errorf(format, args...), errUsage)
}

// task runs a command after its flags are parsed.
type task func(ctx context.Context, args []string, s streams) error

// command is a subcommand with its own flags.
type command struct {
	// usage is shown by -h. It begins with the syntax.
	usage        string
	least, most  int    // the allowed number of arguments
	countMessage string // the error for a wrong number of arguments; not needed if none are allowed
	// flags declares the flags, and returns the task to run.
	flags func(set *flag.FlagSet) task
}

// commands returns all subcommands. Without a subcommand, the program runs members.
func commands() map[string]command {
	return map[string]command{
		"put":       {putUsage, 1, 2, "expected a key and at most one value as arguments", putCommand},
		"get":       {getUsage, 1, 1, "expected exactly one key as argument", getCommand},
		"del":       {delUsage, 1, 1, "expected exactly one key as argument", delCommand},
		"list":      {listUsage, 0, 1, "expected at most one prefix as argument", listCommand},
		"members":   {membersUsage, 0, 3, "unexpected arguments", membersCommand},
		"bootstrap": {bootstrapUsage, 0, 0, "", bootstrapCommand},
		"health":    {healthUsage, 0, 0, "", healthCommand},
		"status":    {statusUsage, 0, 0, "", statusCommand},
		"bench":     {benchUsage, 0, 0, "", benchCommand},
		"backup":    {backupUsage, 1, 1, "expected exactly one file as argument", backupCommand},
		"restore":   {restoreUsage, 1, 1, "expected exactly one file as argument", restoreCommand},
		"certs":     {certsUsage, 0, 0, "", certsCommand},
		"version":   {versionUsage, 0, 0, "", versionCommand},
	}
}

// run runs the command. It returns 0 for success, and otherwise the exitStatus of the error.
func (c command) run(ctx context.Context, name string, args []string, s streams) int {
	set := flag.NewFlagSet("raftexample "+name, flag.ContinueOnError)
	set.SetOutput(io.Discard)
	work := c.flags(set)
	rest, err := cmdline.Parse(set, args)
	if errors.Is(err, flag.ErrHelp) {
		return help([]string{name}, s)
	}
	switch {
	case err == nil && len(rest) > 0 && c.most == 0:
		err = usagef("unexpected argument %q", rest[0])
	case err == nil && (len(rest) < c.least || len(rest) > c.most):
		err = usagef("%s", c.countMessage)
	case err == nil:
		err = work(ctx, rest, s)
	case strings.HasPrefix(err.Error(), "flag provided but not defined"):
		err = usagef("%w; put -- before arguments that begin with - but are not flags", err)
	default:
		err = usagef("%w", err)
	}
	if err != nil {
		printable.Fprintf(s.err, "raftexample %s: %v\n%s", name, err, advice(err))
		return exitStatus(err)
	}
	return 0
}

// advice returns a line that names the flags to use, if err shows that client and member disagree
// about TLS. Otherwise it returns "".
func advice(err error) printable.Own {
	text := err.Error()
	_, unknown := errors.AsType[x509.UnknownAuthorityError](err)
	switch {
	case strings.Contains(text, "HTTP request to an HTTPS server"):
		return "the members speak TLS: give https:// in --endpoints, and --ca FILE with their CA certificate\n"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the members do not speak TLS: give http:// in --endpoints, and neither --ca nor --cert and --key\n"
	case unknown:
		return "give --ca FILE with the certificates of the CAs that signed the members' certificates\n"
	case strings.Contains(text, "remote error: tls: ") && strings.Contains(text, "certificate"):
		return "give --cert FILE and --key FILE, with a client certificate signed by a CA that the members trust\n"
	}
	return ""
}

const remoteUsage = `
Flags for all commands that ask a cluster:
  --endpoints LIST   client addresses of the members, tried in turn
                     (RAFTEXAMPLE_ENDPOINTS, or ports {1,2,3}2380 on localhost)
  --timeout D        how long to try                                       (10s)
  --ca FILE          use https, and verify members with these CA certificates
  --cert FILE, --key FILE   use https with this client certificate
  --token-file FILE  the cluster's token; sent only over https or to localhost
  --insecure-token   also send the token to remote servers over plain http
RAFTEXAMPLE_CA, _CERT, _KEY and _TOKEN_FILE name these files for all commands.
`

// remote holds the flags that say how to reach a cluster.
type remote struct {
	endpoints     listFlag
	tokenFile     string
	timeout       time.Duration
	files         certs.Files
	insecureToken bool
}

// Environment variables with defaults for flags, so that users need not repeat these flags.
const (
	endpointsVariable = "RAFTEXAMPLE_ENDPOINTS"
	caVariable        = "RAFTEXAMPLE_CA"
	certVariable      = "RAFTEXAMPLE_CERT"
	keyVariable       = "RAFTEXAMPLE_KEY"
	tokenVariable     = "RAFTEXAMPLE_TOKEN_FILE"
)

func remoteFlags(set *flag.FlagSet) *remote {
	return remoteFlagsWith(set, "127.0.0.1:12380", "127.0.0.1:22380", "127.0.0.1:32380")
}

// remoteFlagsWith declares the flags that say how to reach a cluster, with these default endpoints.
func remoteFlagsWith(set *flag.FlagSet, endpoints ...string) *remote {
	r := &remote{endpoints: listFlag{items: endpoints}}
	if named := cmdline.Items(os.Getenv(endpointsVariable)); len(named) > 0 {
		r.endpoints.items = named
	}
	set.Func("endpoints", "", r.endpoints.Set)
	cmdline.DurationVar(set, &r.timeout, "timeout", 10*time.Second)
	set.StringVar(&r.files.CA, "ca", os.Getenv(caVariable), "")
	set.StringVar(&r.files.Cert, "cert", os.Getenv(certVariable), "")
	set.StringVar(&r.files.Key, "key", os.Getenv(keyVariable), "")
	set.StringVar(&r.tokenFile, "token-file", os.Getenv(tokenVariable), "")
	set.BoolVar(&r.insecureToken, "insecure-token", false, "")
	return r
}

func (r *remote) config() (client.Config, error) {
	cfg := client.Config{InsecureToken: r.insecureToken}
	scheme := "http://"
	if certs.Enabled(r.files) {
		scheme = "https://"
	}
	for _, endpoint := range r.endpoints.items {
		if !strings.Contains(endpoint, "://") {
			endpoint = scheme + endpoint
		}
		if certs.Enabled(r.files) && strings.HasPrefix(endpoint, "http://") {
			return cfg, usagef("--ca, --cert and --key are only for https, but endpoint %s uses http", endpoint)
		}
		cfg.Endpoints = append(cfg.Endpoints, endpoint)
	}
	if r.tokenFile != "" {
		tokens, err := httpapi.ReadTokens(r.tokenFile)
		if err != nil {
			return cfg, err
		}
		cfg.Token = tokens[0]
	}
	tlsConfig, err := clientTLS(r.files)
	if err != nil {
		return cfg, err
	}
	cfg.HTTP = &http.Client{Transport: &http.Transport{
		DialContext:     (&net.Dialer{Timeout: 2 * time.Second}).DialContext,
		TLSClientConfig: tlsConfig, MaxIdleConnsPerHost: 1024, IdleConnTimeout: time.Minute,
	}}
	return cfg, nil
}

// clientTLS returns the TLS configuration of a client. If no files are named, it returns nil, so
// that the system's authorities apply.
func clientTLS(files certs.Files) (*tls.Config, error) {
	if (files.Cert == "") != (files.Key == "") {
		return nil, usagef("--cert and --key must be given together")
	}
	return files.ClientConfig()
}

// newClient turns errors of client.New into usage errors.
func newClient(cfg client.Config) (*client.Client, error) {
	c, err := client.New(cfg)
	if errors.Is(err, client.ErrInsecureToken) {
		return nil, usagef("%w: use https (for example with --ca), or allow it with --insecure-token", err)
	}
	if err != nil {
		return nil, usagef("%w", err)
	}
	return c, nil
}

// asking returns a task that calls work with a client. The context of work ends after --timeout.
func asking(r *remote, work func(ctx context.Context, c *client.Client, args []string, s streams) error) task {
	return func(ctx context.Context, args []string, s streams) error {
		if r.timeout <= 0 {
			return usagef("--timeout must be positive")
		}
		cfg, err := r.config()
		if err != nil {
			return err
		}
		c, err := newClient(cfg)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, r.timeout)
		defer cancel()
		return work(ctx, c, args, s)
	}
}
