package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"

	"github.com/raft/raft/internal/sys/textfile"
)

// LoadPair reads a certificate chain and its key.
func LoadPair(certFile, keyFile string) (tls.Certificate, error) {
	files := Files{Cert: certFile, Key: keyFile}
	c, err := files.read()
	if err != nil {
		return tls.Certificate{}, err
	}
	return files.pair(c)
}

// LoadCertificates reads all certificates in a file, which must have at least one.
func LoadCertificates(file string) ([]*x509.Certificate, error) {
	text, err := readPEM(file)
	if err != nil {
		return nil, err
	}
	return authorities(file, text)
}

// LoadAuthorities reads CA certificates from a PEM file.
func LoadAuthorities(file string) (*x509.CertPool, error) {
	all, err := LoadCertificates(file)
	if err != nil {
		return nil, err
	}
	return poolOf(all), nil
}

// ClientConfig returns a TLS configuration for an ordinary client, such as an HTTPS client. It reads the files only
// once. If CA is empty, the system's root CAs are used. Cert and Key are optional. If all three fields are empty,
// the result is nil.
func (f Files) ClientConfig() (config *tls.Config, err error) {
	if f == (Files{}) {
		return nil, nil
	}
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	if f.CA != "" {
		if config.RootCAs, err = LoadAuthorities(f.CA); err != nil {
			return nil, err
		}
	}
	if f.Cert != "" || f.Key != "" {
		pair, err := LoadPair(f.Cert, f.Key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

func poolOf(authorities []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, cert := range authorities {
		pool.AddCert(cert)
	}
	return pool
}

func (f Files) pair(c contents) (tls.Certificate, error) {
	cert, _, err := blocks(f.Cert, c.cert)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, parts, err := blocks(f.Key, c.key)
	if err != nil {
		return tls.Certificate{}, err
	}
	for _, part := range parts {
		if part.Type == "ENCRYPTED PRIVATE KEY" || strings.Contains(part.Headers["Proc-Type"], "ENCRYPTED") {
			return tls.Certificate{}, fmt.Errorf("%s is encrypted, and a member cannot ask for the passphrase: save the key without one, as with openssl pkey -in OLD -out NEW", f.Key)
		}
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return pair, fmt.Errorf("loading certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	return pair, nil
}

// authorities parses all certificates of a file, which must have at least one. If any certificate
// is damaged, authorities returns an error. Skipping that certificate would hide the damage until a
// member whose certificate this authority has signed is refused.
func authorities(file, text string) ([]*x509.Certificate, error) {
	_, parts, err := blocks(file, text)
	if err != nil {
		return nil, err
	}
	var all []*x509.Certificate
	for i, part := range parts {
		if part.Type != "CERTIFICATE" {
			continue
		}
		cert, err := x509.ParseCertificate(part.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: PEM block %d: %w", file, i+1, err)
		}
		all = append(all, cert)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s holds no certificate in PEM form", file)
	}
	return all, nil
}

func readPEM(file string) (string, error) {
	text, err := textfile.Read(file, textfile.Small)
	if errors.Is(err, textfile.ErrNotText) {
		err = fmt.Errorf("%w. If it is in a binary form (DER or PFX), convert it to PEM, as with openssl x509 -inform der -in OLD -out NEW", err)
	}
	return text, err
}

// blocks returns the text of a PEM file in a form that package pem accepts, and its parts. It
// returns an error for damaged parts, which package pem would silently skip.
func blocks(file, saved string) (text []byte, parts []*pem.Block, err error) {
	text = make([]byte, 0, len(saved)+1)
	for line := range strings.SplitSeq(textfile.UnifyLineEnds(saved), "\n") {
		text = append(append(text, strings.TrimSpace(line)...), '\n')
	}
	text = text[:len(text)-1]
	for rest := text; ; {
		var part *pem.Block
		part, rest = pem.Decode(rest)
		if part == nil {
			break
		}
		parts = append(parts, part)
	}
	if begun := bytes.Count(text, []byte("-----BEGIN ")); begun != len(parts) {
		return nil, nil, fmt.Errorf("%s: %w: it has %d PEM blocks, but only %d are complete", file, errDamaged, begun, len(parts))
	}
	return text, parts, nil
}

var errDamaged = errors.New("the file is corrupt or truncated")
