package transport

import (
	"crypto/subtle"
	"crypto/x509"
	"maps"
	"net"
	"slices"

	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/certname"
)

// A CA may sign the certificates of many services, so TLS alone makes no member. This file decides whether the certificate
// at the other end of a connection is that of a member (rule 12 of docs/develop/proofs-replica.md#the-rules).
//
// This host may not know all members. Say 3 is down while 4 replaces 2, and then 1 fails. Now 3 and 4 need each other, but
// only 4 can give 3 the log that names 4. So a greeting may also prove its sender: only members learn the random directory
// id of this host, and they put it into their greetings. Removed members get in that way too, to learn of their removal.

// Roll is what the configuration and the logs of a host say about the members.
type Roll struct {
	// Addresses are those of the members of the running groups, and the configured ones, except for former members.
	Addresses map[string]bool
	// Logged holds the present and former members in these logs.
	Logged map[uint64]bool
	// Idle: no group runs, so no log has been read.
	Idle bool
}

// claim is what the other end of a connection stands for.
type claim struct {
	conn net.Conn
	id   uint64 // 0 if this host only asks for it
	// address is the one that this host has dialed, or the one in the greeting.
	address string
	dialed  bool
	// proven: the greeting has the directory id of this host. mistaken: it has another one.
	proven, mistaken bool
}

// judgeDialed returns an error unless a member has answered at an address. The program may judge instead: then its callback
// has run already, or Config.VerifyMember will.
func (t *Transport) judgeDialed(conn net.Conn, id uint64, address string) error {
	if t.cfg.TLS == nil || t.cfg.VerifyMember != nil {
		return nil
	}
	err := t.judge(claim{conn: conn, id: id, address: address, dialed: true})
	if err != nil && clientChecksIdentities(t.cfg.TLS) { // last, because it calls GetConfigForClient without a handshake
		return nil
	}
	return err
}

// judgeGreeting returns an error unless a member has sent a greeting. byProgram is checksIdentities for its connection.
func (t *Transport) judgeGreeting(conn net.Conn, g *wire.Greeting, byProgram bool) error {
	if t.cfg.TLS == nil || t.cfg.VerifyMember != nil || byProgram {
		return t.dialer.verify.check(conn, g.From)
	}
	proven := subtle.ConstantTimeCompare([]byte(g.ToDirID), []byte(t.cfg.Greeter.Self.DirID)) == 1
	return t.judge(claim{conn: conn, id: g.From, address: g.Address, proven: proven, mistaken: !proven && g.ToDirID != ""})
}

// judge returns a *strangerError unless a claim is that of a member.
func (t *Transport) judge(c claim) error {
	cert, own := peerCertificate(c.conn), t.ownCertificates()
	if slices.ContainsFunc(own, func(own *x509.Certificate) bool { return certname.Same(cert, own) }) {
		return nil
	}
	roll, self := t.cfg.Roll(), t.cfg.Greeter.Self.Address
	known := t.known(c, &roll)
	local := certname.OnLoopback(t.dialer.namesOf(known)...) && !isRemote(c.conn)
	counts := func(name string) bool { return local || !certname.IsCommon(name) }
	hasName := func(name string) bool {
		return counts(name) && slices.ContainsFunc(own, func(own *x509.Certificate) bool { return certname.Names(cert, own, name) })
	}
	namesAny := func(addresses ...string) bool { return slices.ContainsFunc(t.dialer.namesOf(addresses), hasName) }

	switch shared, named := t.cfg.TLS.ServerName, namesAny(c.address); {
	case shared != "" && counts(shared):
		if !hasName(shared) {
			return lacksServerName()
		}
	case !c.dialed && namesAny(self): // it could pose as this host anyway. A proxy in front of this host has such a certificate
	case !named && (c.dialed || t.cfg.Dialable(c.address)):
		return lacksAddress(c.address)
	case named && c.proven:
	case !namesAny(known...):
		return unknownHost(c, self, &roll)
	}
	return nil
}

// known returns the addresses whose hosts count as those of members for a claim.
func (t *Transport) known(c claim, roll *Roll) []string {
	known := slices.AppendSeq([]string{t.cfg.Greeter.Self.Address}, maps.Keys(roll.Addresses))
	if !roll.Logged[c.id] { // a member has named it to this host, which waits for the log
		known = append(known, t.named(c.id)...)
	}
	if c.dialed {
		for _, g := range t.listener.greetings() { // their senders have passed, and need answers
			known = append(known, g.Address)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return append(known, t.expected...)
}

// Expect makes an address count as that of a member until the result is called. It is for the argument of an Add.
func (t *Transport) Expect(address string) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expected = append(t.expected, address)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		i := slices.Index(t.expected, address)
		t.expected = slices.Delete(t.expected, i, i+1)
	}
}

// isRemote reports whether a connection is known to lead to another server.
func isRemote(conn net.Conn) bool {
	there, isTCP := conn.RemoteAddr().(*net.TCPAddr)
	return isTCP && !there.IP.IsLoopback()
}

// ownCertificates returns what this host presents to members as a client, and as a server if that is fixed. An unknown
// one is nil.
func (t *Transport) ownCertificates() []*x509.Certificate {
	own := OwnCertificate(t.cfg.TLS)
	if own == nil {
		own = t.dialer.presented.Load()
	}
	all := []*x509.Certificate{leafOf(own)}
	if fixed := t.cfg.TLS.Certificates; len(fixed) > 0 && own != &fixed[0] {
		all = append(all, leafOf(&fixed[0]))
	}
	return all
}
