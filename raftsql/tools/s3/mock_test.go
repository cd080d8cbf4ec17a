package s3

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftsql/tools/internal/s3test"
)

// mock is a bucket with the restrictions of several services together.
type mock struct {
	t       *testing.T
	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]map[string][]byte
}

// fault handles the request number n, from 1, in place of the mock.
type fault func(m *mock, n int64, w http.ResponseWriter, r *http.Request)

func noFault(m *mock, _ int64, w http.ResponseWriter, r *http.Request) { m.serve(w, r) }

// newMock returns a store with tiny parts, which does not pause between attempts.
func newMock(t *testing.T, f fault) (*store, *mock) {
	m := &mock{t: t, objects: map[string][]byte{}, uploads: map[string]map[string][]byte{}}
	var requests atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { f(m, requests.Add(1), w, r) }))
	t.Cleanup(server.Close)
	s3test.Use(t, server.URL)
	s := open(t, "s3://bucket/p")
	s.partSize = 100
	s.client = sdk.New(s.client.Options(), func(o *sdk.Options) { o.Retryer = retry.NewStandard(setRetries, noPause) })
	return s, m
}

func noPause(o *retry.StandardOptions) {
	o.Backoff = retry.BackoffDelayerFunc(func(int, error) (time.Duration, error) { return 0, nil })
}

func open(t *testing.T, location string) *store {
	s, err := Open(t.Context(), location)
	require.NoError(t, err)
	return s.(*store)
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

func (m *mock) serve(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	m.mu.Lock()
	defer m.mu.Unlock()
	assert.NotRegexp(m.t, "accept-encoding|checksum|trailer", r.Header.Get("Authorization"))
	key, query, sum := strings.TrimPrefix(r.URL.Path, "/bucket/"), r.URL.Query(), md5.Sum(body)
	object, exists := m.objects[key]
	switch {
	case r.Method == "PUT" && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		refuse(w, 400, "BadDigest")
	case query.Has("list-type"):
		m.list(w, query)
	case query.Has("uploads"):
		m.uploads[key] = map[string][]byte{}
		fmt.Fprint(w, "<R><UploadId>1</UploadId></R>")
	case query.Has("uploadId") && m.uploads[key] == nil:
		refuse(w, 404, "NoSuchUpload")
	case query.Has("partNumber"):
		m.uploads[key][query.Get("partNumber")] = body
	case r.Method == "POST":
		m.objects[key] = nil
		for i := range bytes.Count(body, []byte("<Part>")) {
			assert.Len(m.t, m.objects[key], i*len(m.uploads[key]["1"]), "parts have one size")
			m.objects[key] = append(m.objects[key], m.uploads[key][fmt.Sprint(i+1)]...)
		}
		delete(m.uploads, key)
		fmt.Fprint(w, "<R><ETag>x</ETag></R>")
	case query.Has("uploadId"):
		delete(m.uploads, key)
	case r.Method == "PUT":
		m.objects[key] = body
		w.Header().Set("ETag", "x")
	case !exists:
		refuse(w, 404, noSuchKey)
	case r.Method == "DELETE":
		delete(m.objects, key)
	default:
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(object)))
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(object))
	}
}

func (m *mock) list(w io.Writer, query url.Values) {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(m.objects)), func(key string) bool {
		return !strings.HasPrefix(key, query.Get("prefix")) || key <= cmp.Or(query.Get("continuation-token"), query.Get("start-after"))
	})
	if len(keys) > 3 {
		fmt.Fprint(w, page(true, keys[2], keys[:3]...))
		return
	}
	fmt.Fprint(w, page(false, "", keys...))
}

func page(truncated bool, next string, keys ...string) string {
	text := fmt.Sprintf("<R><IsTruncated>%t</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", truncated, next)
	for _, key := range keys {
		text += "<Contents><Key>" + key + "</Key></Contents>"
	}
	return text + "</R>"
}

// servePart sends only the first bytes of an answer.
func (m *mock) servePart(w http.ResponseWriter, r *http.Request, bytes int) {
	whole := httptest.NewRecorder()
	m.serve(whole, r)
	maps.Copy(w.Header(), whole.Header())
	w.WriteHeader(whole.Code)
	_, _ = w.Write(whole.Body.Next(bytes))
	w.(http.Flusher).Flush()
}
