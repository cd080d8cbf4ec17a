package host

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/replica/kernel"
)

// warnOfCertificateName logs if the other members would refuse this host's certificate for its names. Otherwise only they
// could tell. It is no error, because they may have another configuration.
func (h *Host) warnOfCertificateName() {
	address := h.cfg.Members[h.cfg.ID]
	host, port, _ := net.SplitHostPort(address)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || kernel.IsAnyHost(host) {
		return // with Config.Dial, an address may be any string
	}
	err := refusalOfName(h.cfg.TLS, host)
	if err == nil {
		return
	}
	if _, listens, _ := net.SplitHostPort(h.cfg.Listen); h.cfg.Listener == nil && listens != port {
		h.logger.Info("the other members can reach this member only through a proxy that ends their TLS connections, "+
			"because its own certificate does not name its address", "address", address, "why", err)
		return
	}
	h.logger.Warn("this member's certificate does not name its address, so the other members cannot connect to it directly: "+
		"issue a certificate with that name, or correct the address", "address", address, "why", err)
}

// refusalOfName returns the error of a member with the same configuration that dials this host, if the name is the
// cause. It returns nil if that is not known.
//
// A callback may rely on a real handshake, or order a certificate. So this uses callbacks only in a configuration like
// that of package certs, whose GetConfigForClient is already called by authorities.
func refusalOfName(c *tls.Config, host string) error {
	defer func() { _ = recover() }() // a callback may need the values of a real handshake
	if own := ownCertificate(c); c.ServerName != "" || own != nil && own.chain[0].VerifyHostname(host) == nil {
		return nil
	}
	serverName := strings.TrimSuffix(host, ".")
	if _, err := netip.ParseAddr(host); err == nil {
		serverName = "" // as in crypto/tls
	}
	chains := servedChains(c, &tls.ClientHelloInfo{ServerName: serverName})
	if len(chains) == 0 || slices.ContainsFunc(chains, func(chain []*x509.Certificate) bool { return chain[0].VerifyHostname(host) == nil }) {
		return nil
	}
	if !c.InsecureSkipVerify {
		return chains[0][0].VerifyHostname(host)
	}
	if c.VerifyConnection != nil && c.GetConfigForClient != nil { // that of package certs checks names, and others may not
		err := c.VerifyConnection(tls.ConnectionState{ServerName: serverName, PeerCertificates: chains[0]})
		if _, ofName := errors.AsType[x509.HostnameError](err); ofName {
			return err
		}
	}
	return nil
}

// servedChains returns all certificates that a client may get, or nil if they are not known.
func servedChains(c *tls.Config, hello *tls.ClientHelloInfo) (chains [][]*x509.Certificate) {
	if c.GetConfigForClient != nil {
		if cmp.Or(c.ClientCAs, c.RootCAs) != nil {
			return nil
		}
		chosen, err := c.GetConfigForClient(hello)
		if err != nil {
			return nil
		}
		c = cmp.Or(chosen, c)
	}
	if c.GetCertificate != nil {
		return nil
	}
	for _, served := range c.Certificates {
		chain, err := x509.ParseCertificates(slices.Concat(served.Certificate...))
		if err != nil || len(chain) == 0 {
			return nil
		}
		chains = append(chains, chain)
	}
	return chains
}
