package realparts

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

type httpTransport struct {
	client http.Client
	server http.Server
}

// NewHTTP returns a Transport that sends each packet in a POST request. A request that times out closes its
// connection, so a silent one is not used again.
func NewHTTP(dial Dialer) Transport {
	connections := &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, sendTimeout) // a dial outlives its request
			defer cancel()
			return dial(ctx, address)
		},
	}
	return &httpTransport{
		client: http.Client{Transport: connections},
		server: http.Server{ReadTimeout: 2 * sendTimeout},
	}
}

func (t *httpTransport) Serve(l net.Listener, receive Receiver) error {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /raft", func(w http.ResponseWriter, r *http.Request) {
		packet, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxPacket))
		if err == nil {
			err = receive(r.Context(), packet)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
		}
	})
	t.server.Handler = mux
	if err := t.server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// Send sets no Idempotency-Key. With one, net/http would repeat a request that may have arrived.
func (t *httpTransport) Send(ctx context.Context, address string, packet []byte) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/raft", bytes.NewReader(packet))
	if err != nil {
		return err
	}
	response, err := t.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", address, response.Status)
	}
	return nil
}

func (t *httpTransport) Close() error {
	t.client.CloseIdleConnections()
	return t.server.Close()
}
