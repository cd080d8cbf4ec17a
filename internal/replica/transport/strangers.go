package transport

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
)

// This file explains why a certificate of the CA is refused.

// strangerError has the cause and the remedy. The holder of the certificate gets the text, so it names no member.
type strangerError struct {
	text string
	// early: the refusing host has not read a log yet.
	early bool
}

func (e *strangerError) Error() string { return e.text }

func lacksServerName() error {
	return &strangerError{text: "the certificate lacks the name in TLS.ServerName: issue it with that name, or set VerifyMember. " +
		"A wildcard counts only if both certificates have it"}
}

func lacksAddress(address string) error {
	return &strangerError{text: fmt.Sprintf("the certificate does not name the host in %.300q: issue it with that host name or "+
		"IP address, or set VerifyMember. A wildcard counts only if both certificates have it, and localhost only in a cluster "+
		"on loopback", address)}
}

// unknownHost explains why the host at `self` refuses a certificate that is valid for another address.
func unknownHost(c claim, self string, roll *Roll) error {
	const list = "list the cluster's members in the Peers or Members of the refusing member"
	remedy := `if that is a new member, run "raftctl members add" with its address. If it is a member already, ` + list
	switch alone := len(roll.Addresses) == 0 || len(roll.Addresses) == 1 && roll.Addresses[self]; {
	case c.mistaken: // a stranger could say so too, so rule 5 must not stop this host
		remedy = "its holder expects another data directory at this address. If the refusing member has lost its disk, " +
			"do not use it as a new cluster: stop it, and replace it in the former one"
	case alone && len(roll.Logged) == 0:
		remedy = list + ", which knows none"
	}
	return &strangerError{text: fmt.Sprintf("the certificate for %.300q is not that of a known member: %s", c.address, remedy), early: roll.Idle}
}

// refusal is the latest refusal of a stranger.
type refusal struct {
	text string
	at   time.Time
}

// turnAway refuses a greeting because of the certificate. The answer has only the reason, and nothing else follows
// from the greeting.
func (t *Transport) turnAway(conn net.Conn, g *wire.Greeting, why error) error {
	// The key of the warning holds no claim, or one stranger could use up mostWarnings.
	cert := peerCertificate(conn)
	switch strange, is := errors.AsType[*strangerError](why); {
	case !is: // Config.VerifyMember has refused it
		t.warnOnce(string(cert.Signature), "refusing a connection", "peer", g.From, "address", fmt.Sprintf("%.300s", g.Address), "why", why.Error())
	case !strange.early:
		t.refusal.Store(&refusal{text: why.Error(), at: time.Now()})
		t.warnOnce(string(cert.Signature), "refusing a connection because of its certificate", "remote", fmt.Sprint(conn.RemoteAddr()),
			"subject", fmt.Sprintf("%.300s", cert.Subject), "why", why.Error())
	}
	answer := wire.Answer{Version: wire.ProtocolVersion, Cause: string(base.CauseCertificate), Refused: why.Error()}
	return errors.Join(why, wire.WriteGreeting(conn, answer))
}

// Refusal returns why this host has refused a certificate of its CA within the last minute, or "".
func (t *Transport) Refusal() string {
	if r := t.refusal.Load(); r != nil && time.Since(r.at) < warnPause {
		return r.text
	}
	return ""
}
