package main

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
)

// Step 2: keep strangers out. With -tls, each connection needs a certificate of the CA. That CA may also sign for other
// services, so the transport checks that a peer has the members' certificate, and authorize checks a client's name.

// clientName is the common name of the clients' certificates. Choose one that no other service uses.
const clientName = "service-client"

// checkReach refuses an address at which anyone could read, write and change the members.
func checkReach(addresses ...string) error {
	for _, address := range addresses {
		if *tlsFlag == "" && !*insecureFlag && !isLoopback(address) {
			return fmt.Errorf("%s is not a loopback address: pass -tls, or -insecure to let anyone who reaches it read and write", address)
		}
	}
	return nil
}

func (c config) listen(address string) (net.Listener, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil || c.tls == nil {
		return listener, err
	}
	return tls.NewListener(listener, c.tls), nil
}

// authorize guards the routes of clients and operators. It also keeps out web pages in a browser on this server.
func (c config) authorize(next http.Handler) http.Handler {
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case c.tls != nil && r.TLS.PeerCertificates[0].Subject.CommonName != clientName:
			http.Error(w, "a client needs a certificate with the common name "+clientName, http.StatusForbidden)
		case c.tls == nil && !c.insecure && r.Host != "" && !isLoopback(r.Host): // a browser always names a host
			http.Error(w, "without -tls or -insecure, the URL must have a loopback address", http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	}))
}

// refuseProxies guards the route of the members, because a proxy on this server makes a stranger look local.
// rafthttp leaves that to a program that has its own dialer.
func (c config) refuseProxies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if h := r.Header; c.tls == nil && !c.insecure && h.Get("X-Forwarded-For")+h.Get("X-Real-Ip")+h.Get("Forwarded") != "" {
			http.Error(w, "without -tls or -insecure, members must not connect through a proxy", http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func isLoopback(address string) bool {
	host := (&url.URL{Host: address}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
