package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"time"
)

// In returns the paths of tls.crt, tls.key and ca.crt in dir. Both "raftctl certs" and Kubernetes secrets use these
// file names.
func In(dir string) Files {
	return Files{Cert: filepath.Join(dir, "tls.crt"), Key: filepath.Join(dir, "tls.key"), CA: filepath.Join(dir, "ca.crt")}
}

// Load returns a value for replica.Config.TLS, from tls.crt, tls.key and ca.crt in dir. It calls [Files.Load] with
// the default logger.
func Load(dir string) (*tls.Config, error) {
	config, err := In(dir).Load(slog.Default())
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: the directory needs tls.crt, tls.key and ca.crt, which \"raftctl certs issue\" writes to certs/members", err)
	}
	return config, err
}

// Load returns a configuration for mutual TLS, for both ends of a connection. The peer needs a certificate signed by
// a CA in the file f.CA. A server that is dialed by name must have that name in its certificate. The configuration
// checks neither a client's names nor a dialed IP address, which crypto/tls does not pass to the verification
// callback. Package replica checks both; for your own connections, use [IsMember].
//
// Each new connection rereads the files, so the certificate and CAs can be replaced without a restart. While the
// files are corrupt or do not match, the last valid ones stay in use, and an error is logged to log (slog.Default()
// if nil). Load does not fail for an expired certificate; the member reports that instead.
//
// To offer ALPN protocols such as "h2", set NextProtos on the returned configuration itself. Setting it on a clone
// has no effect on a server.
//
// For a server whose clients have no certificates, use &tls.Config{GetCertificate: config.GetCertificate}.
func (f Files) Load(log *slog.Logger) (*tls.Config, error) {
	if f.CA == "" {
		return nil, errors.New("mutual TLS needs a CA certificate file: set Files.CA")
	}
	s, err := open(f, log, f.checkMutual)
	if err != nil {
		return nil, err
	}
	config := s.Client(func(cs tls.ConnectionState) error {
		if cs.ServerName == "" {
			return nil
		}
		return cs.PeerCertificates[0].VerifyHostname(cs.ServerName)
	})
	config.GetConfigForClient = s.forClient(config, tls.VersionTLS13, nil)
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.current().cert, nil }
	return config, nil
}

// checkMutual returns an error if members with the same authorities would refuse this certificate, for
// any reason but the time.
func (f Files) checkMutual(p *credentials) error {
	// Verify checks the time first, so choose one at which the certificate is valid.
	at := slices.MaxFunc([]time.Time{p.begins, earlier(time.Now(), p.ends)}, time.Time.Compare)
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		err := verify(p.chain, x509.VerifyOptions{Roots: p.pool, CurrentTime: at, KeyUsages: []x509.ExtKeyUsage{usage}})
		invalid, is := errors.AsType[x509.CertificateInvalidError](err)
		switch {
		case is && invalid.Reason == x509.IncompatibleUsage:
			return fmt.Errorf("%s must allow both server and client authentication: %w", f.Cert, err)
		case is && invalid.Reason == x509.Expired:
		case err != nil:
			return fmt.Errorf("no CA in %s has signed %s: use a certificate and a CA file that belong together: %w", f.CA, f.Cert, err)
		}
	}
	return nil
}

func verify(chain []*x509.Certificate, o x509.VerifyOptions) error {
	o.Intermediates = poolOf(chain[1:])
	_, err := chain[0].Verify(o)
	return err
}

// Server returns a TLS configuration for a server. If Files.CA is set, each client needs a certificate signed by
// one of its CAs. If check is not nil, it is called for each connection, and an error rejects the connection.
func (s *Source) Server(minVersion uint16, check func(tls.ConnectionState) error) *tls.Config {
	config := &tls.Config{MinVersion: minVersion}
	config.GetConfigForClient = s.forClient(config, minVersion, check)
	return config
}

// forClient returns the GetConfigForClient of outer.
func (s *Source) forClient(outer *tls.Config, minVersion uint16, check func(tls.ConnectionState) error) func(*tls.ClientHelloInfo) (*tls.Config, error) {
	return func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		now := s.current()
		cfg := &tls.Config{
			MinVersion:   minVersion,
			Certificates: []tls.Certificate{*now.cert},
			// A session ticket could admit a client whose certificate is no longer accepted.
			SessionTicketsDisabled: true,
			VerifyConnection:       check,
		}
		// Read only if needed: the program may set the field for its own server, while a member already runs.
		if hello != nil && len(hello.SupportedProtos) > 0 {
			cfg.NextProtos = protocolsOf(hello.Context(), outer)
		}
		if now.pool != nil {
			cfg.ClientCAs = now.pool
			cfg.ClientAuth = tls.RequireAndVerifyClientCert
		}
		return cfg, nil
	}
}

// protocolsOf returns the NextProtos of a configuration. If an http.Server has it as TLSConfig, that server's protocols
// follow. Since Go 1.27, net/http adds them only to a clone, which GetConfigForClient cannot see.
func protocolsOf(handshake context.Context, config *tls.Config) []string {
	protocols := slices.Clip(config.NextProtos)
	server, _ := cmp.Or(handshake, context.Background()).Value(http.ServerContextKey).(*http.Server)
	if server == nil || server.TLSConfig != config || server.TLSNextProto["h2"] == nil {
		return protocols
	}
	if server.Protocols == nil || server.Protocols.HTTP2() {
		protocols = append(protocols, "h2")
	}
	return append(protocols, "http/1.1")
}

// Client returns a TLS configuration for a client. The server needs a certificate signed by a CA that is currently
// in Files.CA. The host name is not verified, so check must verify the server's identity.
func (s *Source) Client(check func(tls.ConnectionState) error) *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		SessionTicketsDisabled: true,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return s.current().cert, nil
		},
		// The default verification would not notice new authorities. VerifyConnection takes its place.
		InsecureSkipVerify: true,
		VerifyConnection: func(cs tls.ConnectionState) error {
			pool := s.current().pool
			if pool == nil {
				return errors.New("cannot verify the server's certificate: no CA file is configured")
			}
			if err := verify(cs.PeerCertificates, x509.VerifyOptions{Roots: pool}); err != nil {
				return err
			}
			return check(cs)
		},
	}
}
