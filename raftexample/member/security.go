package member

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"time"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/certs"
)

// security has the certificates of this member and the token for clients, each nil if not in use.
type security struct {
	cluster        string
	peers, clients *certs.Source
	token          *httpapi.Token
	strangers      strangers
}

// fileError is an error that matches ErrFile.
type fileError struct{ error }

func (e fileError) Unwrap() error { return e.error }

func (fileError) Is(target error) bool { return target == ErrFile }

// openSecurity reads the certificates, keys and tokens that the configuration names.
func openSecurity(cfg *Config) (*security, error) {
	s := &security{cluster: cfg.ClusterName}
	var err error
	if certs.Enabled(cfg.TLS) {
		if s.peers, err = certs.OpenMember(cfg.TLS, cfg.ClusterName, cfg.ID, cfg.Logger); err != nil {
			return nil, fileError{usagef("TLS between peers: %w", err)}
		}
	}
	if certs.Enabled(cfg.ClientTLS) {
		if s.clients, err = certs.Open(cfg.ClientTLS, cfg.Logger); err != nil {
			return nil, fileError{usagef("TLS for clients: %w", err)}
		}
	}
	if cfg.TokenFile != "" {
		if s.token, err = httpapi.OpenToken(cfg.TokenFile, cfg.Logger); err != nil {
			return nil, fileError{usagef("client token: %w", err)}
		}
	}
	return s, nil
}

// sources returns the certificates of this member, for peers and for clients.
func (s *security) sources() map[string]*certs.Source {
	all := map[string]*certs.Source{"peers": s.peers, "clients": s.clients}
	maps.DeleteFunc(all, func(_ string, source *certs.Source) bool { return source == nil })
	return all
}

func (s *security) expiry() map[string]time.Time {
	ends := map[string]time.Time{}
	for whom, source := range s.sources() {
		ends[whom] = source.Ends()
	}
	return ends
}

func (s *security) warnOfExpiry() {
	for _, source := range s.sources() {
		source.WarnOfExpiry()
	}
}

// toPeers returns the TLS configuration for connections to peers, or nil without TLS.
func (s *security) toPeers() *tls.Config {
	if s.peers == nil {
		return nil
	}
	return s.peers.ToPeers(s.cluster)
}

// verifyPeer returns the function that checks a peer's certificate, or nil without TLS.
func (s *security) verifyPeer() func(uint64, tls.ConnectionState) error {
	if s.peers == nil {
		return nil
	}
	return func(id uint64, cs tls.ConnectionState) error { return certs.VerifyMember(cs, s.cluster, id) }
}

// overTLS adds TLS to the listeners, if it is configured.
func (s *security) overTLS(peers, clients net.Listener) (net.Listener, net.Listener) {
	if s.peers != nil {
		peers = tls.NewListener(peers, s.peers.ForPeers(s.cluster))
	}
	if s.clients != nil {
		clients = tls.NewListener(clients, s.clients.ForClients())
	}
	return peers, clients
}

// checkReach returns an error if other machines can connect without TLS, or without a credential.
// It is not called if Config.Insecure is set.
func (s *security) checkReach(peers, clients net.Addr, clientCA string) error {
	if s.peers == nil && !isLoopback(peers) {
		return usagef("the address for peers, %s, can be reached by other servers, "+
			"and without TLS anyone who connects has full control of the cluster: give --peer-cert, "+
			"--peer-key and --peer-ca (see raftexample certs), or --insecure if the network is private and trusted", peers)
	}
	if s.clients == nil && !isLoopback(clients) {
		return usagef("the address for clients, %s, can be reached by other servers, "+
			"and without TLS client traffic can be read and changed: give --client-cert and --client-key (see raftexample certs), "+
			"or --insecure if the network is private and trusted", clients)
	}
	if s.token == nil && clientCA == "" && !isLoopback(clients) {
		return usagef("the address for clients, %s, can be reached by other servers, "+
			"and without authentication anyone can read and change all data: give --token-file or --client-ca, "+
			"or --insecure if the network is private and trusted", clients)
	}
	return nil
}

func isLoopback(addr net.Addr) bool {
	tcp, ok := addr.(*net.TCPAddr)
	// Other listeners, such as Unix sockets, can only be reached from this machine.
	return !ok || tcp.IP.IsLoopback()
}

// mayChange returns an error unless the sender may change the membership. With TLS, only members
// may do so.
func (s *security) mayChange(r *http.Request, members []api.Member) error {
	if s.peers == nil {
		return nil
	}
	id, err := certs.MemberOf(r.TLS.PeerCertificates[0], s.cluster)
	if err == nil && !contains(members, id) {
		err = fmt.Errorf("member %d is not in the cluster", id)
	}
	return err
}
