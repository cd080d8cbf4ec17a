package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/certs"
)

// gate tells members from clients, whose certificates come from the same CA. Only the holder of a member's
// certificate may speak Raft, or manage the cluster.
type gate struct {
	files  *certs.Source // nil without TLS: everyone who reaches the port is admitted
	peers  []string
	member replica.AnyMember
}

var errNoMember = errors.New("this path needs a member's certificate: the one in -tls, or one that names a member's host")

// admit returns why a request does not come from a member, or nil.
func (g *gate) admit(r *http.Request) error {
	if g.files == nil {
		return nil
	}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 {
		return errNoMember
	}
	certificate, own := r.TLS.PeerCertificates[0], g.files.Leaf()
	if certs.IsMember(certificate, own) || certs.IsMember(certificate, own, g.addresses()...) {
		return nil
	}
	return errNoMember
}

// addresses includes the members that an operator has added, because -peers may lack them.
func (g *gate) addresses() []string {
	addresses := slices.Clone(g.peers)
	for _, m := range g.member.Status().Members {
		addresses = append(addresses, m.Address)
	}
	return addresses
}

// guard lets only members through to next.
func (g *gate) guard(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := g.admit(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	}
}

// checkDialed returns an error unless the server at an address is a member. TLS alone checks no IP address.
func (g *gate) checkDialed(address string, conn *tls.Conn) error {
	if !certs.IsMember(conn.ConnectionState().PeerCertificates[0], g.files.Leaf(), address) {
		return fmt.Errorf("the certificate of %s does not name that host: issue one that does", address)
	}
	return nil
}
