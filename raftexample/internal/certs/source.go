package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/raft/raft/replica/certs"
)

// Files names PEM files.
type Files = certs.Files

// Enabled reports whether any file is named.
func Enabled(f Files) bool { return f != Files{} }

// Source provides the current certificates of its files to every new connection. If the files
// are invalid, perhaps because they are being replaced, the last valid ones stay in use.
type Source struct{ files *certs.Source }

// Open reads the files, which must include a certificate and a key. Open refuses damaged files, but
// accepts a certificate that has expired.
func Open(files Files, log *slog.Logger) (*Source, error) { return open(files, log, nil) }

// OpenMember is like Open, for a member of the cluster. The Source never uses the certificate of
// another member, even if the files change.
func OpenMember(files Files, cluster string, id uint64, log *slog.Logger) (*Source, error) {
	return open(files, log, func(cert *x509.Certificate) error { return checkMember(cert, cluster, id) })
}

func open(files Files, log *slog.Logger, check func(*x509.Certificate) error) (*Source, error) {
	source, err := certs.Open(files, log, check)
	if err != nil {
		return nil, err
	}
	return &Source{source}, nil
}

// Leaf returns the current certificate.
func (s *Source) Leaf() *x509.Certificate { return s.files.Leaf() }

// Ends returns the expiry time of the current certificate. If all authorities expire earlier, it
// returns the expiry time of the one that expires last.
func (s *Source) Ends() time.Time { return s.files.Ends() }

// WarnOfExpiry reads the files, and logs if the current certificate is not valid or expires soon.
func (s *Source) WarnOfExpiry() { s.files.WarnOfExpiry() }

// ForClients returns the TLS configuration of a server for clients. If the files name a CA,
// each client needs a certificate signed by it.
func (s *Source) ForClients() *tls.Config {
	return s.files.Server(tls.VersionTLS12, nil)
}

// ForPeers returns the TLS configuration for accepting connections from members of the cluster.
func (s *Source) ForPeers(cluster string) *tls.Config {
	return s.files.Server(tls.VersionTLS13, namesMember(cluster))
}

// ToPeers returns the TLS configuration for connections to members of the cluster. It does not check
// host names.
func (s *Source) ToPeers(cluster string) *tls.Config {
	return s.files.Client(namesMember(cluster))
}

func namesMember(cluster string) func(tls.ConnectionState) error {
	return func(cs tls.ConnectionState) error {
		_, err := MemberOf(cs.PeerCertificates[0], cluster)
		return err
	}
}

// VerifyMember checks that the other end has the certificate of the member with this id.
func VerifyMember(cs tls.ConnectionState, cluster string, id uint64) error {
	if len(cs.PeerCertificates) == 0 {
		return errors.New("the peer presented no certificate")
	}
	return checkMember(cs.PeerCertificates[0], cluster, id)
}

func checkMember(cert *x509.Certificate, cluster string, id uint64) error {
	got, err := MemberOf(cert, cluster)
	if err == nil && got != id {
		err = fmt.Errorf("the peer's certificate is that of member %d, not of %d as expected", got, id)
	}
	return err
}
