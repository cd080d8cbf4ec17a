// Package access holds the checks with which HTTP servers for operators admit requests.
package access

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"unicode/utf8"
)

// TicketHeader is in the response with a backup. Its value permits a client to ask why that download has failed.
const TicketHeader = "Raft-Ticket"

// ClusterHeader is in a response that asks for the token, with the ClusterMark of the member's cluster. So a client that
// has guessed a URL does not send its token to another cluster by mistake.
const ClusterHeader = "Raft-Cluster"

// CauseHeader is in the response of a probe that fails, with the code of its cause.
const CauseHeader = "Raft-Cause"

// ClusterMark tells clusters apart without showing their ids.
func ClusterMark(cluster string) string {
	sum := SumOf(cluster)
	return fmt.Sprintf("%x", sum[:8])
}

// maxTokenBytes is about what proxies allow for a header.
const maxTokenBytes = 8 << 10

// CleanToken returns a token without what editors and shells put around it: a byte-order mark, white
// space, and pairs of quotation marks. The error says why the rest cannot be a token. It never quotes the token.
func CleanToken(text string) (string, error) {
	if len(text) > maxTokenBytes {
		return "", fmt.Errorf("the token has more than %d bytes", maxTokenBytes)
	}
	if !utf8.ValidString(text) || strings.Contains(text, "\x00") {
		return "", errors.New("the token is not valid UTF-8 text (it may be UTF-16): save it as UTF-8")
	}
	token := strings.TrimSpace(strings.TrimPrefix(strings.TrimSpace(text), "\ufeff"))
	for _, pair := range [][2]string{{`"`, `"`}, {"'", "'"}, {"“", "”"}, {"‘", "’"}} {
		if rest, opens := strings.CutPrefix(token, pair[0]); opens && strings.HasSuffix(rest, pair[1]) {
			return CleanToken(strings.TrimSuffix(rest, pair[1])) // so that a second cleaning changes nothing
		}
	}
	if token == "" {
		return "", errors.New("the token is empty")
	}
	if strings.ContainsAny(token, "\r\n") {
		return "", errors.New("the token has several lines: remove all but the one with the token")
	}
	if at := strings.IndexFunc(token, func(r rune) bool { return r < ' ' || r > '~' }); at >= 0 {
		r, _ := utf8.DecodeRuneInString(token[at:])
		return "", fmt.Errorf("character %d of the token is %U, which browsers cannot send: use only visible ASCII characters", at+1, r)
	}
	return token, nil
}

// Bearer returns the bearer token of a request, if it has one.
func Bearer(r *http.Request) (token string, ok bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return token, strings.EqualFold(scheme, "Bearer")
}

// Sum is the checksum of a token.
type Sum = [sha256.Size]byte

// SumOf returns the checksum of a token.
func SumOf(token string) Sum { return sha256.Sum256([]byte(token)) }

// Matches reports whether a token has one of the checksums. The comparison takes constant time. So an
// attacker cannot learn the length of a valid token, or the position of the first wrong byte.
func Matches(token string, valid ...Sum) bool {
	sum, same := SumOf(token), 0
	for _, want := range valid {
		same |= subtle.ConstantTimeCompare(want[:], sum[:])
	}
	return same == 1
}

// KnownHost returns the host that a request names, and whether that is an IP address, localhost, or one of the names.
//
// Refusing other hosts prevents DNS rebinding. In this attack, a browser loads a foreign page. Then the DNS entry
// of the page's host changes to the address of this server. For the browser, the page and the server now have the
// same origin, so the page may send requests to the server. But their Host header still has the page's host name.
func KnownHost(r *http.Request, names []string) (host string, known bool) {
	host = hostName(r.Host)
	if _, err := netip.ParseAddr(strings.Trim(host, "[]")); err == nil {
		return host, true
	}
	is := func(name string) bool { return host != "" && strings.EqualFold(hostName(name), host) }
	return host, is("localhost") || slices.ContainsFunc(names, is)
}

func hostName(address string) string {
	if name, _, err := net.SplitHostPort(address); err == nil {
		address = name
	}
	return strings.TrimSuffix(address, ".")
}
