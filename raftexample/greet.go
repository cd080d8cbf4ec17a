package main

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"strings"

	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/raftexample/member"
	"github.com/raft/raft/replica/certs"
)

// greets reports whether to print instructions for the user. A person is probably trying out the
// program if the output is a terminal and the log is not in JSON.
func (o *options) greets(stdout io.Writer) bool {
	return o.format != formatJSON && cmdline.IsTerminal(stdout)
}

// greet prints how to use the cluster, as soon as there is a leader.
func greet(ctx context.Context, members []*member.Member, opts options, stdout io.Writer) {
	leader, err := members[0].WaitLeader(ctx)
	if err != nil {
		return // the program ends; the reason is reported elsewhere
	}
	dir, err := filepath.Abs(opts.data)
	if err != nil {
		dir = opts.data
	}
	way := wayTo(opts.member)
	first, last := way.url(members[0].ClientAddr()), way.url(members[len(members)-1].ClientAddr())
	_, _ = fmt.Fprintf(stdout, `
Member %d leads. The data is in %s. Try, in another terminal:

  curl %[3]s-X PUT -d hello %[4]s/kv/greeting
  curl %[3]s%[5]s/kv/greeting
  curl %[3]s%[4]s/status

or open %[4]s/ in a browser%[6]s.

Ctrl-C stops it. raftexample help describes put, get, status, bench and more.

`, leader, dir, way.flags, first, last, way.browser)
}

// way says how clients on this machine reach a member.
type way struct {
	flags   string // the curl flags; each flag ends with a space
	browser string // a hint to print if a browser needs a certificate or the token
	// leaf is the certificate of the member, or nil without TLS.
	leaf *x509.Certificate
}

// wayTo returns the way to reach a member. Call it only after the member has started.
func wayTo(cfg member.Config) way {
	var w way
	files := cfg.ClientTLS
	if files != (certs.Files{}) {
		// The member has read these files before, so an error is unlikely.
		pair, err := certs.LoadPair(files.Cert, files.Key)
		if err == nil {
			w.leaf = pair.Leaf
		}
		for _, ca := range []string{files.CA, cfg.TLS.CA} {
			if signed(w.leaf, ca, x509.ExtKeyUsageServerAuth) {
				w.flags = "--cacert " + quoted(ca) + " "
				break
			}
		}
		switch {
		case files.CA == "":
		case signed(w.leaf, files.CA, x509.ExtKeyUsageClientAuth):
			w.flags += "--cert " + quoted(files.Cert) + " --key " + quoted(files.Key) + " "
			w.browser = " that has a certificate"
		default:
			w.flags += "--cert FILE --key FILE "
			w.browser = " that has a certificate"
		}
	}
	if cfg.TokenFile != "" {
		w.flags += `-u ":$(head -n 1 ` + quoted(cfg.TokenFile) + `)" `
		w.browser += ", with the token as the password"
	}
	return w
}

// signed reports whether an authority in the file has signed the certificate for this usage.
func signed(leaf *x509.Certificate, ca string, usage x509.ExtKeyUsage) bool {
	roots, err := certs.LoadAuthorities(ca)
	if err != nil || leaf == nil {
		return false
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: roots, KeyUsages: []x509.ExtKeyUsage{usage}})
	return err == nil
}

// url returns the member's URL for local clients. With TLS, the host is one that the certificate
// names.
func (w way) url(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "http://" + addr
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	if w.leaf == nil {
		return "http://" + net.JoinHostPort(host, port)
	}
	if w.leaf.VerifyHostname(host) != nil {
		switch {
		case len(w.leaf.DNSNames) > 0:
			host = w.leaf.DNSNames[0]
		case len(w.leaf.IPAddresses) > 0:
			host = w.leaf.IPAddresses[0].String()
		}
	}
	return "https://" + net.JoinHostPort(host, port)
}

// quoted returns its argument, in quotes if a shell needs them.
func quoted(word string) string {
	if word != "" && !strings.ContainsAny(word, " \t\n'\"\\$`*?[]()<>|&;~#!{}") {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}
