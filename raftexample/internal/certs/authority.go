package certs

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/raft/raft/replica/certs"
)

// Authority signs certificates for tests and trials. Its private key lies unprotected beside the
// certificates. For production, let your own authority sign certificates of the same form.
type Authority struct {
	dir    string
	signer *certs.Authority
}

// OpenAuthority opens the authority in dir, or creates one if there is none.
func OpenAuthority(dir string) (_ *Authority, err error) {
	a := &Authority{dir: dir}
	files := a.files("ca")
	if a.signer, err = certs.OpenAuthority(files.Cert, files.Key, "raftexample test authority"); err != nil {
		return nil, err
	}
	return a, nil
}

func (a *Authority) files(name string) Files {
	return Files{
		Cert: filepath.Join(a.dir, name+".pem"),
		Key:  filepath.Join(a.dir, name+".key"),
		CA:   filepath.Join(a.dir, "ca.pem"),
	}
}

// Member creates or replaces the certificate of a member. The hosts are the names and addresses at
// which this member serves peers and clients. The certificate is always valid for localhost, too.
func (a *Authority) Member(cluster string, id uint64, hosts []string, life time.Duration) (Files, error) {
	template := certs.ForHosts(fmt.Sprintf("member %d of %s", id, cluster), hosts)
	template.URIs = []*url.URL{{Scheme: "urn", Opaque: memberPrefix(cluster) + strconv.FormatUint(id, 10)}}
	return a.issue(fmt.Sprintf("member-%d", id), template, life)
}

// ErrClientName: the name of the client cannot be used in a file name.
var ErrClientName = errors.New("invalid client name: it cannot be used in a file name")

// Client creates or replaces the certificate of a client. It may return ErrClientName.
func (a *Authority) Client(name string, life time.Duration) (Files, error) {
	if name == ".." || filepath.Base(name) != name {
		return Files{}, fmt.Errorf("%w: %q", ErrClientName, name)
	}
	return a.issue("client-"+name, &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}, life)
}

func (a *Authority) issue(name string, template *x509.Certificate, life time.Duration) (Files, error) {
	files := a.files(name)
	return files, a.signer.Issue(files.Cert, files.Key, template, life)
}

func memberPrefix(cluster string) string {
	return "raft:" + url.PathEscape(cluster) + ":member:"
}

// MemberOf returns the id of the member of this cluster that the certificate names. It checks no
// signature.
func MemberOf(cert *x509.Certificate, cluster string) (uint64, error) {
	prefix := memberPrefix(cluster)
	for _, u := range cert.URIs {
		text, ok := strings.CutPrefix(u.Opaque, prefix)
		if u.Scheme != "urn" || !ok {
			continue
		}
		if id, err := strconv.ParseUint(text, 10, 64); err == nil && id != 0 {
			return id, nil
		}
	}
	return 0, fmt.Errorf("the certificate of %q names no member of cluster %q: it lacks the URI SAN urn:%s{id}",
		cert.Subject.CommonName, cluster, prefix)
}
