package transport

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/internal/sys/checked"
	"github.com/raft/raft/internal/sys/oserr"
)

// cause says why a connection to an address has failed, and what to do.
type cause struct {
	address string
	err     error
	remedy  base.Reason // noRemedy if err names it
	// ended is the refusal with which the host at this address has ended, if nothing has answered there since.
	ended error
}

func (c cause) String() string {
	if c.ended != nil {
		return fmt.Sprintf("nothing answers at that address (%v); the member there last responded by refusing a "+
			"connection: %v; %s", c.err, c.ended, remedyAfter(c.ended))
	}
	switch c.remedy {
	case noRemedy:
		return c.err.Error()
	case remedyAbsent, remedyOneWay:
		return fmt.Sprintf("nothing answers at that address (%v); %s", c.err, c.remedy.Text)
	}
	return fmt.Sprintf("%v; %s", c.err, c.remedy.Text)
}

// kind is equal for causes that differ only in details, such as a port or the time.
func (c cause) kind() string {
	if c.remedy == noRemedy {
		return c.err.Error()
	}
	return c.remedy.Text
}

func (c cause) code() base.Cause {
	switch ended := base.CauseOf(c.ended); {
	case ended == base.CauseRecovered:
		return base.CauseRecoveredStopped
	case ended != "":
		return ended
	case isTooOld(c.err):
		return base.CauseTooOld
	case isStranger(c.err):
		return base.CauseCertificate
	}
	return cmp.Or(base.CauseOf(c.err), c.remedy.Cause, base.CauseUnreachable)
}

// telling are the codes that say most about a host with several addresses, the best first.
var telling = []base.Cause{
	base.CauseOlderCopy, base.CauseRecovered, base.CauseRecoveredStopped, base.CauseSuccessor, base.CauseOtherDirectory,
}

// codeOfAll returns one code for the causes at all addresses of a host, or "" if there are none.
func codeOfAll(causes []cause) base.Cause {
	for _, code := range telling {
		if slices.ContainsFunc(causes, func(c cause) bool { return c.code() == code }) {
			return code
		}
	}
	if len(causes) == 0 {
		return ""
	}
	return causes[0].code()
}

// mayPass reports whether a restart of the other host causes such a failure, too.
func (c cause) mayPass() bool {
	return c.remedy == remedyAbsent || c.remedy == remedyOneWay || c.remedy == remedyClosed
}

// isSilence reports whether nothing has answered at the address.
func (c cause) isSilence() bool {
	return c.remedy == remedyAbsent || c.remedy == remedySilent || c.remedy == remedyClosed
}

// isFinal reports whether the other host cannot come back with its directory after this refusal.
func (c cause) isFinal() bool { return remedyAfter(c.err) != "" }

// remedyAfter returns what to do about a host that is silent after such a refusal. For any other error, it returns "".
func remedyAfter(err error) string {
	switch base.CauseOf(err) {
	case base.CauseOlderCopy:
		return remedyOlder
	case base.CauseRecovered:
		return remedyRecovered
	}
	return ""
}

const (
	remedyRecovered = "if that member restarts with its recovered data directory, it forms a second cluster: keep it stopped, " +
		"and replace the member"
	remedyOlder = "that member cannot start with an outdated copy of its data directory: put the newer one back, " +
		"or move the copy aside and replace the member"
	setTLSOnAll = "set TLS on all members, or on none"
)

var (
	remedyAbsent = unreachable("start that member, or correct its address")
	remedyOneWay = base.Because(base.CauseOneWay, "that member is running, and can connect to this one, but not the reverse: "+
		"check its address, its Config.Listen, and firewalls")
	remedySilent = unreachable("check that the member's server is running, and check its address, DNS, and firewalls")
	remedyClosed = unreachable("the other end closed the connection: check that it is a cluster member, " +
		"and that TLS is set on all members or on none. Its logging output may say more")
	remedySuccessor = base.Because(base.CauseSuccessor, "with Config.Peers, the leader replaces the old member automatically, "+
		"but only while a majority of the voters is healthy")
	remedyGarbled = unreachable("if this repeats, check the network and any proxies between the two servers, " +
		"and check both servers for faulty RAM")
	remedyMixedTLS = base.Because(base.CauseTLSMismatch, setTLSOnAll)
	noRemedy       base.Reason
)

func unreachable(remedy string) base.Reason { return base.Because(base.CauseUnreachable, remedy) }

// remedyOfConnecting says what to do if no connection comes about. runs is set if the other host is
// connected to this one.
func remedyOfConnecting(err error, runs bool) base.Reason {
	var name *net.DNSError
	switch {
	case errors.As(err, &name) && name.IsNotFound:
		return unreachable("the name does not resolve: correct the address, or add the name to DNS")
	case name != nil:
		return unreachable("the name does not resolve: check this server's DNS settings, and the address")
	case oserr.NoDescriptors(err):
		return unreachable("this process needs more file descriptors")
	case runs:
		return remedyOneWay
	case errors.Is(err, ErrSlow) || isTimeout(err):
		return remedySilent
	}
	return remedyAbsent
}

func isTooOld(err error) bool {
	_, is := errors.AsType[*wire.TooOldError](err)
	return is
}

func isStranger(err error) bool {
	_, is := errors.AsType[*strangerError](err)
	return is
}

// remedyOfGreeting says what to do if the handshake of TLS or the greeting fails.
func remedyOfGreeting(err error) base.Reason {
	var plain tls.RecordHeaderError
	var remote *net.OpError
	switch {
	case err == nil, errors.Is(err, wire.ErrRefused), isTooOld(err), isStranger(err):
		return noRemedy
	case errors.Is(err, checked.ErrGarbled):
		return remedyGarbled
	case errors.Is(err, wire.ErrTLS):
		return remedyMixedTLS
	case errors.As(err, &plain):
		return base.Because(base.CauseTLSMismatch, "the other end has no TLS: "+setTLSOnAll+", and check the address")
	case errors.Is(err, wire.ErrNoGreeting):
		return unreachable("something other than a cluster member is listening at that address: correct the address")
	case errors.As(err, &remote) && remote.Op == "remote error": // an alert of TLS, whose type is not exported
		if strings.Contains(err.Error(), "certificate") {
			return base.Because(base.CauseCertificate, "that member rejects the certificate of this one, which must be currently valid, "+
				"allow client authentication, and be signed by a CA in that member's ClientCAs; also check both servers' clocks")
		}
		return base.Because(base.CauseCertificate, "the other member aborted the TLS handshake: check its certificate and its TLS settings")
	case isTimeout(err):
		return unreachable("the other end accepts connections, but does not respond: check that it is a cluster member, " +
			"and that its process is not hung")
	case strings.Contains(err.Error(), "certificate") || strings.Contains(err.Error(), "x509"): // callbacks return errors of any type
		return base.Because(base.CauseCertificate, remedyOfCertificate(err))
	}
	return remedyClosed
}

// remedyOfCertificate says what to do if this host does not accept the certificate of another one.
func remedyOfCertificate(err error) string {
	var invalid x509.CertificateInvalidError
	switch isInvalid := errors.As(err, &invalid); {
	case isInvalid && invalid.Reason == x509.Expired:
		return "renew the certificate of that member or of its CA, or correct the servers' clocks"
	case isInvalid && invalid.Reason == x509.IncompatibleUsage:
		return "the certificate of that member must allow both server and client authentication"
	case errors.As(err, &x509.HostnameError{}):
		return "the certificate of that member must name the host in its address"
	case errors.As(err, &x509.UnknownAuthorityError{}):
		return "add that member's CA to RootCAs and ClientCAs (with package certs, to the CA file), " +
			"or give that member a certificate signed by a CA that this member trusts"
	}
	return "check the certificate of that member"
}

func isTimeout(err error) bool {
	var slow net.Error
	return errors.As(err, &slow) && slow.Timeout()
}
