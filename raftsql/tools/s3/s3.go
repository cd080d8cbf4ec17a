// Package s3 stores a raftsql archive in Amazon S3 or an S3-compatible service.
//
//	store, err := s3.Open(ctx, "s3://bucket/prefix")
//	...
//	err = archive.Run(ctx, db, store, archive.Options{})
//
// It needs the permissions s3:ListBucket, s3:GetObject, s3:PutObject, s3:DeleteObject and s3:AbortMultipartUpload.
//
// Give the bucket a lifecycle rule that removes incomplete multipart uploads, which a killed member leaves behind. If the
// bucket is versioned, as in Backblaze B2, the rule should also remove old versions and expired delete markers, which
// slow down listings. The rule must not expire current objects. MinIO removes incomplete uploads without a rule.
package s3

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/replica"
)

// The range of the parameter part-mib.
const minPartMiB, maxPartMiB = 5, 1024

// Open returns the archive store at a URL like s3://bucket/prefix. The bucket must exist. Open does not contact the
// service, so the application can start during an S3 outage. Errors from Open match replica.ErrConfig.
//
// Credentials and settings come from the standard AWS sources: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION,
// AWS_ENDPOINT_URL, AWS_PROFILE, or the server's IAM role. The URL accepts two query parameters:
//   - part-mib is the part size of multipart uploads in MiB, from 5 to 1024. One part is in memory at a time. An object
//     has at most 10,000 parts, so the default of 16 allows 156 GiB after compression.
//   - path-style=false puts the bucket name in the host name instead of the path. The default is true if an endpoint is
//     set.
func Open(ctx context.Context, location string) (archive.Store, error) {
	s := &store{partSize: 16 << 20, mostParts: 10_000, stall: 20 * time.Second}
	err := s.parse(location)
	if err == nil {
		s.client, err = newClient(ctx, s.pathStyle)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: s3: %v", replica.ErrConfig, err)
	}
	return s, nil
}

type store struct {
	client    *sdk.Client
	bucket    string
	prefix    string // empty, or with a slash at its end
	pathStyle *bool
	// partSize is fixed, because R2 refuses parts of different sizes.
	partSize, mostParts int
	// stall is how long a download may be silent before it goes on with a new request.
	stall time.Duration
}

var bucketName = regexp.MustCompile(`^[\w.-]+$`)

// parse never quotes the URL, which may hold a secret by mistake. Like the tools of AWS, it takes the prefix literally.
func (s *store) parse(location string) error {
	location, query, _ := strings.Cut(strings.TrimSpace(location), "?")
	scheme, path, _ := strings.Cut(location, "://")
	s.bucket, path, _ = strings.Cut(path, "/")
	path = strings.Trim(path, "/")
	switch {
	case !strings.EqualFold(scheme, "s3") || !bucketName.MatchString(s.bucket):
		return errors.New("write the URL as s3://bucket/prefix. The server belongs in AWS_ENDPOINT_URL, and keys in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	case strings.HasSuffix(s.bucket, "--x-s3"):
		return errors.New("S3 directory buckets are not supported, because they do not list objects in sorted order: " +
			"use a general purpose bucket")
	case path == "." || path != "" && !fs.ValidPath(path):
		return errors.New(`the prefix must not contain "//", or "." or ".." as a path element: S3 services handle them differently`)
	case path != "":
		s.prefix = path + "/"
	}
	return s.parseParameters(query)
}

func (s *store) parseParameters(query string) error {
	errParameter := errors.New("the URL accepts only the parameters part-mib (5 to 1024) and path-style (true or false). " +
		"For other settings, use AWS_REGION or AWS_ENDPOINT_URL")
	values, err := url.ParseQuery(query)
	if err != nil {
		return errParameter
	}
	for name := range values {
		value := values.Get(name)
		switch mib, _ := strconv.Atoi(value); {
		case name == "part-mib" && minPartMiB <= mib && mib <= maxPartMiB:
			s.partSize = mib << 20
		case name == "path-style" && (value == "true" || value == "false"):
			s.pathStyle = new(value == "true")
		default:
			return errParameter
		}
	}
	return nil
}

func (s *store) key(name string) *string { return new(s.prefix + name) }

func (s *store) List(ctx context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		err := s.list(ctx, after, yield)
		if err != nil {
			yield("", s.explain(ctx, err))
		}
	}
}

// list fails rather than end early, because a part of a listing looks like an older archive. It reports a wrong order
// after the last name, so that an extraction can sort them.
func (s *store) list(ctx context.Context, after string, yield func(string, error) bool) error {
	request := &sdk.ListObjectsV2Input{Bucket: &s.bucket, Prefix: &s.prefix, EncodingType: types.EncodingTypeUrl}
	if after != "" {
		request.StartAfter = s.key(after)
	}
	var disorder error
	tokens := map[string]bool{}
	for last := after; ; {
		page, err := s.client.ListObjectsV2(ctx, request)
		if err != nil {
			return err
		}
		history.NoteProgress(ctx) // delete markers can leave many pages empty
		for _, object := range page.Contents {
			name, ours := strings.CutPrefix(s.decodeKey(aws.ToString(object.Key), page.EncodingType), s.prefix)
			repeated := name <= after || name == last
			isFolder := strings.HasSuffix(name, "/")
			if !ours || repeated || isFolder { // consoles make objects for folders
				continue
			}
			if name < last {
				disorder = history.ErrUnordered
			}
			last = name
			if !yield(name, nil) {
				return nil
			}
		}
		switch next := aws.ToString(page.NextContinuationToken); {
		case page.IsTruncated == nil && page.Name == nil:
			return errors.New("the S3 response is not a listing of objects: " + checkEndpoint)
		case !aws.ToBool(page.IsTruncated):
			return disorder
		case next == "" || tokens[next]:
			return errors.New("the S3 service truncated its listing without a new continuation token: " +
				"use a service that has ListObjectsV2")
		}
		tokens[*page.NextContinuationToken] = true
		request.StartAfter, request.ContinuationToken = nil, page.NextContinuationToken
	}
}

// decodeKey decodes a key of a listing, which XML alone could not always carry. Some services ignore the request to
// encode, or do not say that they obey it. The prefix shows that, because each key must have it.
func (s *store) decodeKey(key string, encoding types.EncodingType) string {
	hidesSlashes := strings.Contains(key, "%2F") && !strings.Contains(key, "/")
	if encoding != types.EncodingTypeUrl && strings.HasPrefix(key, s.prefix) && !hidesSlashes {
		return key
	}
	for _, decode := range []func(string) (string, error){url.QueryUnescape, url.PathUnescape} {
		if decoded, err := decode(key); err == nil && strings.HasPrefix(decoded, s.prefix) {
			return decoded
		}
	}
	return key
}

func (s *store) Delete(ctx context.Context, name string) error {
	_, err := s.client.DeleteObject(ctx, &sdk.DeleteObjectInput{Bucket: &s.bucket, Key: s.key(name)})
	if codeOf(err) == noSuchKey { // S3 answers with success, but not all services do
		return nil
	}
	return s.explain(ctx, err)
}
