package certs

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Authority signs certificates for tests and trials. Its private key lies unprotected beside the
// certificates. For production, let your own authority sign certificates of the same form.
type Authority struct {
	dir  string
	cert *x509.Certificate
	key  crypto.Signer
}

const caLife = 10 * 365 * 24 * time.Hour

// OpenAuthority opens the authority in dir, or creates one if there is none.
func OpenAuthority(dir string) (*Authority, error) {
	a := &Authority{dir: dir}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	files := a.files("ca")
	pair, err := LoadPair(files.Cert, files.Key)
	if errors.Is(err, fs.ErrNotExist) {
		return a, a.create()
	}
	if err != nil {
		return nil, fmt.Errorf("the authority in %s: %w", dir, err)
	}
	signer, ok := pair.PrivateKey.(crypto.Signer)
	if !ok || !pair.Leaf.IsCA {
		return nil, fmt.Errorf("%s is not that of an authority", files.Cert)
	}
	a.cert, a.key = pair.Leaf, signer
	return a, nil
}

// create creates the two files of the authority. If one of them already exists, for example after a
// crash or a mistake, create returns an error instead of replacing that file.
func (a *Authority) create() error {
	files := a.files("ca")
	for _, path := range []string{files.Cert, files.Key} {
		if _, err := os.Stat(path); err == nil {
			return fmt.Errorf("%s is there, the other half of the authority is not: remove or restore it", path)
		}
	}
	_, err := a.issue("ca", &x509.Certificate{
		Subject:               pkix.Name{CommonName: "raftexample test authority"},
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}, caLife)
	return err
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
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: fmt.Sprintf("member %d of %s", id, cluster)},
		URIs:        []*url.URL{{Scheme: "urn", Opaque: memberPrefix(cluster) + strconv.FormatUint(id, 10)}},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range append([]string{"localhost", "127.0.0.1", "::1"}, hosts...) {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return a.issue(fmt.Sprintf("member-%d", id), template, life)
}

// ErrClientName: the name of the client cannot be used in a file name.
var ErrClientName = errors.New("it is no name for a client")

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

// clockSlack is how much the clocks of two machines may differ.
const clockSlack = 5 * time.Minute

// issue creates a key, signs a certificate for it, and writes both.
func (a *Authority) issue(name string, template *x509.Certificate, life time.Duration) (Files, error) {
	files := a.files(name)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return files, err
	}
	now := time.Now()
	template.NotBefore, template.NotAfter = now.Add(-clockSlack), now.Add(life)
	if a.cert == nil { // the authority signs its own certificate
		a.cert, a.key = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key.Public(), a.key)
	if err != nil {
		return files, err
	}
	if template == a.cert {
		if a.cert, err = x509.ParseCertificate(der); err != nil {
			return files, err
		}
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return files, err
	}
	// If a member reads the files between the next two writes, it gets a key and a certificate that
	// do not match. That is harmless: the member keeps its old pair, and reads the files again later.
	if err := writePEM(files.Key, "PRIVATE KEY", keyDER, 0o600); err != nil {
		return files, err
	}
	return files, writePEM(files.Cert, "CERTIFICATE", der, 0o644)
}

// writePEM replaces the file atomically.
func writePEM(path, kind string, der []byte, mode os.FileMode) error {
	data := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	if err := os.WriteFile(path+".new", data, mode); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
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
	return 0, fmt.Errorf("the certificate of %q names no member of cluster %q: a URI urn:%s{id} is missing",
		cert.Subject.CommonName, cluster, prefix)
}
