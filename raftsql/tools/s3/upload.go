package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/raft/raft/raftsql/internal/history"
)

const (
	// abortTime limits the work after a failed or cancelled upload.
	abortTime = 2 * time.Second
	// completionTime is how long the archive waits while a service joins the parts. Amazon may need several minutes.
	completionTime = 15 * time.Minute
)

func (s *store) Put(ctx context.Context, name string, content io.Reader) error {
	first, err := s.readPart(ctx, content)
	if err != nil {
		return err
	}
	if len(first.data) == s.partSize {
		return s.explain(ctx, s.putParts(ctx, s.key(name), first, content))
	}
	stored, err := s.client.PutObject(ctx, &sdk.PutObjectInput{Bucket: &s.bucket, Key: s.key(name), Body: first.body(), ContentMD5: first.sum()})
	if err == nil && aws.ToString(stored.ETag) == "" {
		err = s.confirm(ctx, s.key(name), int64(len(first.data)))
	}
	return s.explain(ctx, err)
}

var errNoETag = errors.New("the S3 service did not confirm the upload with an ETag: try again, and " + checkEndpoint)

// confirm asks for an object whose upload has brought no ETag. Status 200 alone proves nothing: S3 sends it before it
// joins the parts, and a proxy may answer anything so.
func (s *store) confirm(ctx context.Context, key *string, size int64) error {
	object, err := s.client.HeadObject(ctx, &sdk.HeadObjectInput{Bucket: &s.bucket, Key: key})
	if err != nil && codeOf(err) != "NotFound" {
		return err
	}
	if err != nil || aws.ToString(object.ETag) == "" || aws.ToInt64(object.ContentLength) != size {
		return errNoETag
	}
	return nil
}

func (s *store) putParts(ctx context.Context, key *string, first *part, rest io.Reader) error {
	begun, err := s.client.CreateMultipartUpload(ctx, &sdk.CreateMultipartUploadInput{Bucket: &s.bucket, Key: key})
	if err != nil {
		return err
	}
	u := upload{store: s, key: key, id: begun.UploadId}
	err = u.send(ctx, first, rest)
	if err == nil {
		err = u.complete(ctx)
	}
	if err != nil {
		u.abort(ctx)
	}
	return err
}

// upload is an object of several parts, which no reader sees until it is complete.
type upload struct {
	*store
	key, id *string
	sent    types.CompletedMultipartUpload
	size    int64
}

func (u *upload) send(ctx context.Context, p *part, rest io.Reader) error {
	for len(p.data) > 0 {
		if len(u.sent.Parts) == u.mostParts {
			advisedMiB := min(maxPartMiB, 4*(u.partSize>>20))
			return fmt.Errorf("the multipart upload needs more than %d parts: "+
				"raise the part size by adding ?part-mib=%d to the store's URL", u.mostParts, advisedMiB)
		}
		number := new(int32(len(u.sent.Parts) + 1))
		stored, err := u.client.UploadPart(ctx, &sdk.UploadPartInput{
			Bucket:     &u.bucket,
			Key:        u.key,
			UploadId:   u.id,
			PartNumber: number,
			Body:       p.body(),
			ContentMD5: p.sum(),
		})
		if err != nil {
			return err
		}
		u.sent.Parts = append(u.sent.Parts, types.CompletedPart{PartNumber: number, ETag: stored.ETag})
		u.size += int64(len(p.data))
		p, err = u.readPart(ctx, rest)
		if err != nil {
			return err
		}
	}
	return nil
}

func (u *upload) complete(ctx context.Context) error {
	history.AllowSilence(ctx, completionTime)
	stored, err := u.client.CompleteMultipartUpload(ctx, &sdk.CompleteMultipartUploadInput{Bucket: &u.bucket, Key: u.key, UploadId: u.id, MultipartUpload: &u.sent})
	unconfirmed := err == nil && aws.ToString(stored.ETag) == ""
	if unconfirmed || codeOf(err) == "NoSuchUpload" { // an attempt whose answer was lost may have completed it
		return u.confirm(ctx, u.key, u.size)
	}
	return err
}

// abort frees the parts. If it fails, they are left to the lifecycle rule of the bucket.
func (u *upload) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
	defer cancel()
	_, _ = u.client.AbortMultipartUpload(ctx, &sdk.AbortMultipartUploadInput{Bucket: &u.bucket, Key: u.key, UploadId: u.id})
}

// part is the body of one request. It is in memory, so that the request can be repeated.
type part struct {
	ctx  context.Context
	data []byte
}

func (s *store) readPart(ctx context.Context, source io.Reader) (*part, error) {
	data, err := io.ReadAll(io.LimitReader(source, int64(s.partSize)))
	return &part{ctx: ctx, data: data}, err
}

func (p *part) body() io.ReadSeeker { return io.NewSectionReader(p, 0, int64(len(p.data))) }

func (p *part) sum() *string {
	sum := md5.Sum(p.data)
	return new(base64.StdEncoding.EncodeToString(sum[:]))
}

// ReadAt reports progress, because a part may take minutes on a slow link.
func (p *part) ReadAt(b []byte, offset int64) (int, error) {
	history.NoteProgress(p.ctx)
	return bytes.NewReader(p.data).ReadAt(b, offset)
}
