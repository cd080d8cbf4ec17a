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
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// Authority is a certificate authority (CA) that signs certificates. Its key file has no passphrase, so do not
// store it on the servers that run the members.
//
// A file that it replaces keeps its owner and group, and a new file gets the owner of its directory, if the process
// may set them. A key that was shared with its group alone stays so; any other key is private.
type Authority struct {
	files Files
	// trusted are all certificates in files.Cert. There are several while the authority is being replaced.
	trusted []*x509.Certificate
	cert    *x509.Certificate // the one that belongs to key
	key     crypto.PrivateKey
}

const (
	authorityLife = 10 * 365 * 24 * time.Hour
	// clockSlack is how much the clocks of two machines may differ.
	clockSlack = 5 * time.Minute
)

// OpenAuthority loads a CA from its certificate file and key file. If neither file exists, it creates a CA with the
// given name, valid for ten years.
func OpenAuthority(certFile, keyFile, name string) (*Authority, error) {
	a := &Authority{files: Files{Cert: certFile, Key: keyFile}}
	c, err := a.files.read()
	if errors.Is(err, fs.ErrNotExist) {
		for _, path := range []string{certFile, keyFile} {
			if _, err := os.Stat(path); err == nil {
				return nil, fmt.Errorf("the CA needs a certificate and a key, but only %s exists: restore the missing "+
					"file, or remove the existing file to create a new CA", path)
			}
		}
		// Unlike makeDir, this does not give the new key to the owner of a directory further up.
		if err := os.MkdirAll(filepath.Dir(keyFile), 0o700); err != nil {
			return a, err
		}
		return a, a.Rotate(name)
	}
	if err != nil {
		return nil, err
	}
	if a.trusted, err = authorities(certFile, c.cert); err != nil {
		return nil, err
	}
	for _, a.cert = range a.trusted {
		c.cert = string(encode(a.cert))
		pair, mismatch := a.files.pair(c)
		a.key, err = pair.PrivateKey, mismatch
		if err == nil {
			break
		}
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("loading the CA: %w", err)
	case !a.cert.IsCA:
		return nil, fmt.Errorf("%s is not a CA certificate", certFile)
	}
	return a, nil
}

// Rotate creates a new CA certificate and key, and signs with them from now on. The previous CAs stay trusted until
// DropFormer is called.
func (a *Authority) Rotate(name string) error {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	cert, key, err := sign(template, time.Now().Add(authorityLife), template, nil)
	if err != nil {
		return err
	}
	// After a crash between the two writes, the former key still finds its certificate.
	trusted := append([]*x509.Certificate{cert}, a.trusted...)
	if err := write(a.files.Cert, encode(trusted...), 0o644); err != nil {
		return err
	}
	if err := writeKey(a.files.Key, key); err != nil {
		return err
	}
	a.trusted = trusted
	a.cert = cert
	a.key = key
	return nil
}

// DropFormer completes a CA rotation: it removes all previous CAs from the certificate file, so that only the
// current signing CA is trusted.
func (a *Authority) DropFormer() error {
	a.trusted = []*x509.Certificate{a.cert}
	return a.WriteTrusted(a.files.Cert)
}

// Trusted returns the certificates of all trusted CAs. The first is the current signing CA.
func (a *Authority) Trusted() []*x509.Certificate {
	return append([]*x509.Certificate{a.cert}, slices.DeleteFunc(slices.Clone(a.trusted), a.cert.Equal)...)
}

// WriteTrusted writes the certificates of all trusted CAs to path, replacing any existing file.
func (a *Authority) WriteTrusted(path string) error {
	return write(path, encode(a.Trusted()...), 0o644)
}

// ForHosts returns a certificate template for the given host names and IP addresses, plus localhost. It allows both
// server and client authentication.
func ForHosts(name string, hosts []string) *x509.Certificate {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	all := []string{"localhost", "127.0.0.1", "::1"}
	for _, host := range hosts {
		if address, err := netip.ParseAddr(host); err == nil && address.Zone() != "" {
			host = address.WithZone("").String() // a certificate cannot name a zone
		}
		all = append(all, host)
	}
	for i, host := range all {
		switch ip := net.ParseIP(host); {
		case slices.Index(all, host) < i:
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		default:
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return template
}

// Issue generates a key, signs a certificate for it, and overwrites certFile and keyFile. The certificate is valid
// for the duration life, or until the CA expires if that is earlier. Issue fails if the CA has already expired.
func (a *Authority) Issue(certFile, keyFile string, template *x509.Certificate, life time.Duration) error {
	if time.Now().After(a.cert.NotAfter) {
		return fmt.Errorf("the certificate authority has expired (on %s): replace it first, for example with \"raftctl certs rotate\"", a.cert.NotAfter.Format(time.DateOnly))
	}
	cert, key, err := sign(template, earlier(time.Now().Add(life), a.cert.NotAfter), a.cert, a.key)
	if err != nil {
		return err
	}
	// If a member reads the files between the next two writes, it gets a key and a certificate that
	// do not match. That is harmless: the member keeps its old pair, and reads the files again later.
	if err := writeKey(keyFile, key); err != nil {
		return err
	}
	return write(certFile, encode(cert), 0o644)
}

// sign makes a key and its certificate. Without a signer, the new key signs.
func sign(template *x509.Certificate, end time.Time, parent *x509.Certificate, signer crypto.PrivateKey) (*x509.Certificate, crypto.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	if signer == nil {
		signer = key
	}
	template.NotBefore = time.Now().Add(-clockSlack)
	template.NotAfter = end
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return nil, nil, err
	}
	cert, err := x509.ParseCertificate(der)
	return cert, key, err
}

func encode(all ...*x509.Certificate) (text []byte) {
	for _, cert := range all {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert.Raw})...)
	}
	return text
}

func writeKey(path string, key crypto.PrivateKey) error {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	return write(path, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), 0o600)
}
