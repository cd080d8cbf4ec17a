package remote

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/replica/admin"
)

// A member can signal the failure of a running download only by aborting it. It keeps the cause under a ticket.

// bodyOf returns the body of a successful response.
func (e *Endpoint) bodyOf(ctx context.Context, response *http.Response) io.ReadCloser {
	ticket := response.Header.Get(access.TicketHeader)
	if ticket == "" { // only a backup has one
		return response.Body
	}
	return &download{ReadCloser: response.Body, cause: func() error { return e.failureOf(ctx, ticket) }}
}

// download is a body that replaces the error of its connection by the cause, if the member knows one.
type download struct {
	io.ReadCloser
	cause func() error
	err   error
}

func (d *download) Read(b []byte) (n int, _ error) {
	if d.err != nil {
		return 0, d.err
	}
	n, d.err = d.ReadCloser.Read(b)
	if d.err != nil && d.err != io.EOF {
		if cause := d.cause(); cause != nil {
			d.err = cause
		}
	}
	return n, d.err
}

// failureOf returns why a download has failed. It returns nil if the member does not respond, has seen no failure,
// or does not know the ticket, as behind a load balancer.
func (e *Endpoint) failureOf(ctx context.Context, ticket string) error {
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	err := e.Call(ctx, "progress", url.Values{"ticket": {ticket}}, nil, new(struct{}))
	if failure, is := errors.AsType[*admin.Error](err); is && failure.Code == admin.CodeRefused {
		return errors.New(failure.Message)
	}
	return nil
}
