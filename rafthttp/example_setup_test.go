package rafthttp_test

// docs/core/rafthttp.md quotes this file. setup_test.go and nginx_test.go run it.

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/raft/raft"
	"github.com/raft/raft/rafthttp"
)

func newConfig(id uint64, node *raft.Node, logger *slog.Logger) (rafthttp.Config, *rafthttp.NodeAdapter) {
	adapter := rafthttp.ForNode(node)
	cfg := rafthttp.Config{ID: id, ClusterID: 7, Raft: adapter, Logger: logger}
	return cfg, adapter
}

// newTransport connects to the other members, whose URLs are in peers. The caller starts the server.
func newTransport(cfg rafthttp.Config, peers map[uint64]string) (*rafthttp.Transport, *http.Server, error) {
	transport, err := rafthttp.New(cfg)
	if err != nil {
		return nil, nil, err
	}
	for id, url := range peers {
		if err := transport.AddPeer(id, url); err != nil {
			transport.Stop()
			return nil, nil, err
		}
	}
	srv := &http.Server{Handler: transport.Handler(), ReadHeaderTimeout: 5 * time.Second}
	return transport, srv, nil
}

// useMutualTLS changes cfg, and returns the TLSConfig for the http.Server.
func useMutualTLS(cfg *rafthttp.Config, cert tls.Certificate, ca *x509.CertPool) *tls.Config {
	certs := []tls.Certificate{cert}
	cfg.TLS = &tls.Config{Certificates: certs, RootCAs: ca}
	cfg.VerifyPeer = func(id uint64, cs tls.ConnectionState) error {
		name := cs.PeerCertificates[0].Subject.CommonName
		if name != fmt.Sprintf("member-%d", id) {
			return fmt.Errorf("the certificate names %q", name)
		}
		return nil
	}
	return &tls.Config{Certificates: certs, ClientCAs: ca, ClientAuth: tls.RequireAndVerifyClientCert}
}

// admitNewMembers is safe if only members can connect.
func admitNewMembers(cfg *rafthttp.Config, ownURL string) {
	cfg.AdvertiseURL = ownURL
	cfg.AdmitPeer = func(id uint64, url string) bool { return true }
}

// useTLSToProxy is for peers whose TLS ends at a proxy.
func useTLSToProxy(cfg *rafthttp.Config, cert tls.Certificate, ca *x509.CertPool) {
	dialer := &tls.Dialer{Config: &tls.Config{Certificates: []tls.Certificate{cert}, RootCAs: ca}}
	cfg.DialContext = dialer.DialContext
}
