package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/raft/raft/raftsql/internal/history"
)

func (s *store) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	d := &download{store: s, ctx: ctx, key: s.key(name), body: http.NoBody, cancel: func() {}}
	err := d.request()
	if err == errSilent {
		err = d.request()
	}
	if err != nil {
		_ = d.Close()
		return nil, s.explain(ctx, err)
	}
	return d, nil
}

var errSilent = errors.New("the S3 service is not responding: " + checkEndpoint)

// download reads an object. If the connection breaks or stalls, it asks for the rest.
type download struct {
	*store
	ctx    context.Context
	key    *string
	etag   string
	offset int64
	size   int64 // or zero, if the service does not say
	err    error

	body   io.ReadCloser
	cancel context.CancelFunc
}

// request replaces the body by one that begins at the offset.
func (d *download) request() error {
	_ = d.Close()
	ctx, cancel := context.WithCancel(d.ctx)
	d.cancel = cancel
	silence := time.AfterFunc(d.stall, cancel)
	defer silence.Stop()
	request := &sdk.GetObjectInput{Bucket: &d.bucket, Key: d.key}
	if d.offset > 0 {
		request.Range = new(fmt.Sprintf("bytes=%d-", d.offset))
	}
	object, err := d.client.GetObject(ctx, request)
	if err != nil && ctx.Err() != nil {
		return errSilent
	} else if err != nil {
		return err
	}
	history.NoteProgress(ctx)
	d.body = object.Body
	switch {
	case d.offset == 0:
		d.etag, d.size = aws.ToString(object.ETag), aws.ToInt64(object.ContentLength)
	case aws.ToString(object.ETag) != d.etag:
		return errors.New("the object was replaced during its download: try again")
	case !strings.HasPrefix(aws.ToString(object.ContentRange), fmt.Sprintf("bytes %d-", d.offset)):
		return errors.New("the download was interrupted, and the S3 service cannot continue it from that offset: try again")
	}
	return nil
}

func (d *download) Read(b []byte) (int, error) {
	for attempt := 1; d.err == nil; attempt++ {
		silence := time.AfterFunc(d.stall, d.cancel)
		n, err := d.body.Read(b)
		silence.Stop()
		d.offset += int64(n)
		complete := d.offset >= d.size && (d.size > 0 || err == io.EOF)
		switch {
		case n > 0 || err == nil:
			return n, nil
		case complete:
			d.err = io.EOF
		case attempt == attempts:
			d.err = d.explain(d.ctx, fmt.Errorf("the download keeps failing at byte %d (%v): "+
				"check the network, and try again", d.offset, err))
		default:
			d.err = d.explain(d.ctx, d.request())
		}
	}
	return 0, d.err
}

func (d *download) Close() error {
	defer d.cancel()
	return d.body.Close()
}
