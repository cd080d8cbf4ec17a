package remote

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
)

// The standard library shows these causes only in its texts.
func TestRefusalsOfTLSNameTheFlag(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	server.StartTLS()
	defer server.Close()
	address := server.Listener.Addr().String()

	plain := Endpoint{URL: &url.URL{Scheme: "http", Host: address}, Client: server.Client()}
	_, err := plain.Send(t.Context(), "status", nil, nil)
	assert.ErrorContains(t, err, "use https://")

	// A request could fail in its write, before it reads the alert.
	conn, err := tls.Dial("tcp", address, server.Client().Transport.(*http.Transport).TLSClientConfig)
	if assert.NoError(t, err) {
		defer conn.Close()
		_, err = conn.Read(make([]byte, 1))
		assert.Contains(t, remedy(err), "use --cert and --key")
	}
}
