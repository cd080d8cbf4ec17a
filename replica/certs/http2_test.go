package certs_test

import (
	"crypto/tls"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/replica/certs"
)

func TestServersSpeakHTTP2(t *testing.T) {
	dir := issue(t, must(authorityIn(t.TempDir())), t.TempDir(), time.Hour)
	for name, config := range map[string]*tls.Config{
		"Load":   must(certs.Load(dir)),
		"Server": must(certs.Open(certs.In(dir), nil, nil)).Server(tls.VersionTLS12, nil),
	} {
		l, server := must(net.Listen("tcp", "127.0.0.1:0")), &http.Server{TLSConfig: config}
		go server.ServeTLS(l, "", "")
		defer server.Close()
		for _, major := range []int{1, 2} {
			client := http.Client{Transport: &http.Transport{TLSClientConfig: must(certs.Load(dir)), ForceAttemptHTTP2: major == 2}}
			response := must(client.Get("https://" + l.Addr().String()))
			assert.NoError(t, response.Body.Close())
			assert.Equal(t, major, response.ProtoMajor, name)
		}
	}
}

// A client that is offered HTTP/2 speaks it, so these servers must not offer it.
func TestServersWithoutHTTP2OfferNone(t *testing.T) {
	dir := issue(t, must(authorityIn(t.TempDir())), t.TempDir(), time.Hour)
	var onlyHTTP1 http.Protocols
	onlyHTTP1.SetHTTP1(true)
	for name, server := range map[string]*http.Server{
		"Protocols":    {TLSConfig: must(certs.Load(dir)), Protocols: &onlyHTTP1},
		"TLSNextProto": {TLSConfig: must(certs.Load(dir)), TLSNextProto: map[string]func(*http.Server, *tls.Conn, http.Handler){}},
		"own listener": {},
	} {
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		if server.TLSConfig == nil {
			go server.Serve(tls.NewListener(l, must(certs.Load(dir))))
		} else {
			go server.ServeTLS(l, "", "")
		}
		defer server.Close()
		client := http.Client{Transport: &http.Transport{TLSClientConfig: must(certs.Load(dir)), ForceAttemptHTTP2: true}}
		response := must(client.Get("https://" + l.Addr().String()))
		assert.NoError(t, response.Body.Close())
		assert.Equal(t, 1, response.ProtoMajor, name)
	}
}
