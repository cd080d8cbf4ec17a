package main

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"

	"github.com/raft/raft/rafthttp"
	"github.com/raft/raft/replica/certs"
)

// With -tls, each connection needs a certificate of the CA. That CA may also sign for other services. So all members
// share one certificate, and the clients have a name of their own.

// clientName is the common name of the clients' certificates.
const clientName = "kv-client"

var (
	errExposed = errors.New("-members has an address beyond loopback: " +
		"pass -tls, or -insecure to let anyone who reaches it read and write")
	errNotMember = errors.New("the certificate is not that of the members: give all members the same one, or renewals of it")
	errNotClient = errors.New("a client needs a certificate with the common name " + clientName)
	errNotLocal  = errors.New("without -tls or -insecure, the URL must have a loopback address")
)

// secure loads the certificates in dir, or checks that none are needed.
func (c *config) secure(dir string) (err error) {
	switch {
	case dir != "" && c.insecure:
		return errors.New("pass -tls or -insecure, not both")
	case dir != "":
		c.tls, err = certs.Load(dir)
	case !c.insecure && !isLocal(c.members):
		return errExposed
	}
	return err
}

func (c *config) scheme() string {
	if c.tls != nil {
		return "https://"
	}
	return "http://"
}

var sameOrigin = http.NewCrossOriginProtection()

// authorize returns nil if the sender may make this request. It also keeps out web pages in a browser on this server.
func (c *config) authorize(r *http.Request) error {
	switch {
	case c.tls == nil && !c.insecure && r.Host != "" && !isLoopback(r.Host): // a browser always names a host
		return errNotLocal
	case c.tls == nil:
	case r.URL.Path == rafthttp.Path:
		return c.checkMember(r.TLS)
	case r.URL.Path == "/status" && c.checkMember(r.TLS) == nil:
	case r.TLS.PeerCertificates[0].Subject.CommonName != clientName:
		return errNotClient
	}
	return sameOrigin.Check(r)
}

// checkMember checks the other end of a connection.
func (c *config) checkMember(cs *tls.ConnectionState) error {
	if c.tls == nil {
		return nil
	}
	own, err := c.tls.GetCertificate(nil)
	if err == nil && !certs.IsMember(cs.PeerCertificates[0], own.Leaf) {
		return errNotMember
	}
	return err
}

// isLocal reports whether all members are on loopback addresses.
func isLocal(members map[uint64]string) bool {
	for _, address := range members {
		if !isLoopback(address) {
			return false
		}
	}
	return true
}

func isLoopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
