package main

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/replica/certs"
)

// The directory of --dir holds the authority as ca.crt and ca.key, and a directory for each certificate, with
// the files that certs.In names.

func authorityName() string { return "raftctl authority of " + time.Now().UTC().Format(time.RFC3339) }

func (s *session) openAuthority() (*certs.Authority, error) {
	return certs.OpenAuthority(filepath.Join(s.dir, "ca.crt"), filepath.Join(s.dir, "ca.key"), authorityName())
}

// issued is a certificate in a directory below the authority.
type issued struct {
	dir string
	*x509.Certificate
}

func readIssued(dir string) (issued, error) {
	files := certs.In(dir)
	all, err := certs.LoadCertificates(files.Cert) // not the key, so that renew mends a pair that a crash has left
	if err != nil {
		return issued{}, err
	}
	return issued{dir, all[0]}, nil
}

func (c issued) hosts() []string {
	hosts := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return hosts
}

// existing returns the authority, which must exist, and its certificates.
func (s *session) existing() (_ *certs.Authority, all []issued, _ error) {
	if _, err := os.Stat(filepath.Join(s.dir, "ca.key")); err != nil {
		return nil, nil, fmt.Errorf("%w: specify the CA's directory with --dir, "+
			"or create a CA with \"raftctl certs issue HOST...\"", err)
	}
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, nil, err
	}
	for _, entry := range entries {
		dir := filepath.Join(s.dir, entry.Name())
		_, err := os.Stat(certs.In(dir).Cert)
		noCertificate := err != nil && (os.IsNotExist(err) || !entry.IsDir())
		if noCertificate {
			continue
		}
		c, err := readIssued(dir)
		if err != nil {
			return nil, nil, err
		}
		all = append(all, c)
	}
	a, err := s.openAuthority()
	return a, all, err
}

var hostName = regexp.MustCompile(`^(\*\.)?\w[\w-]*(\.\w[\w-]*)*$`)

// parseHosts returns the names and IP addresses in lists of hosts or addresses.
func parseHosts(args []string) (hosts []string, _ error) {
	for _, arg := range args {
		for _, item := range cmdline.Items(arg) {
			host := withoutPort(strings.Trim(item, `"'`))
			if ip := net.ParseIP(strings.Trim(host, "[]")); ip != nil {
				host = ip.String()
			} else if host = strings.TrimSuffix(host, "."); !hostName.MatchString(host) {
				return nil, cli.Usagef("%q is not a host name, IP address or host:port", item)
			}
			hosts = append(hosts, strings.ToLower(host))
		}
	}
	if len(hosts) == 0 {
		return nil, cli.Usagef("the list of hosts is empty")
	}
	return hosts, nil
}

// withoutPort cuts a valid port off an address. It returns any other text as it is.
func withoutPort(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return address
	}
	return host
}

func (s *session) checkDays() error {
	if s.days < 1 || s.days > 3650 {
		return cli.Usagef("--days must be from 1 to 3650")
	}
	return nil
}

func (s *session) issue(_ context.Context, args []string) error {
	hosts, err := parseHosts(args)
	if err := cmp.Or(err, s.checkDays()); err != nil {
		return err
	}
	if !isPlainName(s.name) {
		return cli.Usagef("--name %q: must be a plain directory name, not a path", s.name)
	}
	dir := filepath.Join(s.dir, s.name)
	// No member would accept a certificate of a new authority.
	if others, _ := fs.Glob(os.DirFS(s.dir), "*/tls.crt"); len(others) > 0 {
		if _, _, err := s.existing(); err != nil {
			return err
		}
	}
	if former, err := readIssued(dir); err == nil {
		hosts = append(former.hosts(), hosts...)
	} else if !os.IsNotExist(err) {
		return err
	}
	a, err := s.ensureAuthority()
	if err != nil {
		return err
	}
	if err := s.write(a, dir, hosts); err != nil {
		return err
	}
	s.Printf("Copy %s to the servers, and load it there with certs.Load. "+
		"Do not copy the CA's private key, %s.\n", dir, filepath.Join(s.dir, "ca.key"))
	return nil
}

func isPlainName(name string) bool {
	return filepath.IsLocal(name) && filepath.Base(name) == name && name != "."
}

// ensureAuthority opens the authority, and warns if it had to create one.
func (s *session) ensureAuthority() (*certs.Authority, error) {
	_, missing := os.Stat(filepath.Join(s.dir, "ca.key"))
	a, err := s.openAuthority()
	if err == nil && missing != nil {
		whole, _ := filepath.Abs(s.dir) // only for people
		s.Notef("Created a NEW certificate authority (CA) in %s, because there was none.\n"+
			"An existing cluster will reject its certificates. To use that cluster's CA, "+
			"specify its directory with --dir.\n", cmp.Or(whole, s.dir))
	}
	return a, err
}

// write writes the three files of a certificate.
func (s *session) write(a *certs.Authority, dir string, hosts []string) error {
	files := certs.In(dir)
	if err := a.WriteTrusted(files.CA); err != nil {
		return err
	}
	if err := a.Issue(files.Cert, files.Key, certs.ForHosts(filepath.Base(dir), hosts), time.Duration(s.days)*24*time.Hour); err != nil {
		return err
	}
	c, err := readIssued(dir)
	if err == nil {
		s.Printf("%s: valid until %s, for %s\n", dir, c.NotAfter.Format(time.DateOnly), strings.Join(c.hosts(), " "))
	}
	return err
}

func (s *session) renew(context.Context, []string) error {
	if err := s.checkDays(); err != nil {
		return err
	}
	a, all, err := s.existing()
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return fmt.Errorf("%s has no certificate: create one with \"raftctl certs issue HOST...\"", s.dir)
	}
	for _, c := range all {
		if err := s.write(a, c.dir, c.hosts()); err != nil {
			return err
		}
	}
	s.Printf("Copy the files to the servers. The members do not need a restart.\n")
	return nil
}

func (s *session) rotate(context.Context, []string) error {
	a, all, err := s.existing()
	if err == nil {
		err = a.Rotate(authorityName())
	}
	if err != nil {
		return err
	}
	return s.spreadTrust(a, all, `Created a new CA; both it and the previous CA are now trusted. `+
		`Copy the files to all servers, and only then run "raftctl certs renew".`)
}

func (s *session) dropFormer(context.Context, []string) error {
	a, all, err := s.existing()
	if err != nil {
		return err
	}
	for _, c := range all {
		if c.CheckSignatureFrom(a.Trusted()[0]) != nil {
			return fmt.Errorf("the certificate in %s is still signed by a previous CA: first run \"raftctl certs renew\", "+
				"and copy the files to all servers", c.dir)
		}
	}
	if err := a.DropFormer(); err != nil {
		return err
	}
	return s.spreadTrust(a, all, "Only the newest CA is trusted now. Copy the files to all servers.")
}

func (s *session) spreadTrust(a *certs.Authority, all []issued, done string) error {
	for _, c := range all {
		if err := a.WriteTrusted(certs.In(c.dir).CA); err != nil {
			return err
		}
	}
	s.Printf("%s\n", done)
	return nil
}

func (s *session) listCerts(context.Context, []string) error {
	a, all, err := s.existing()
	if err != nil {
		return err
	}
	var rows [][]any
	status := 0
	add := func(name string, c *x509.Certificate, about string) {
		state := "valid"
		lifetime := c.NotAfter.Sub(c.NotBefore)
		if left := time.Until(c.NotAfter); left < 0 {
			state, status = "expired", cli.ExitCritical
		} else if left < lifetime/3 {
			state = "expires soon"
			status = max(status, cli.ExitWarning)
		}
		rows = append(rows, []any{name, c.NotAfter.Format(time.DateOnly), state, about})
	}
	trusted := a.Trusted()
	add("authority", trusted[0], "-")
	for _, c := range trusted[1:] {
		rows = append(rows, []any{"former authority", c.NotAfter.Format(time.DateOnly), "still trusted", "-"})
	}
	for _, c := range all {
		add(c.dir, c.Certificate, strings.Join(c.hosts(), " "))
	}
	s.Table("CERTIFICATE\tUNTIL\tSTATE\tHOSTS", rows)
	if status != 0 {
		return &cli.Exit{Status: status}
	}
	return nil
}
