package s3

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/testing/ports"
	"github.com/raft/raft/raftsql/internal/history"
	"github.com/raft/raft/raftsql/tools/internal/s3test"
	"github.com/raft/raft/replica"
)

func random(size int) []byte {
	data := make([]byte, size)
	rand.Read(data)
	return data
}

func get(t *testing.T, s *store, name string) ([]byte, error) {
	r, err := s.Get(t.Context(), name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func list(t *testing.T, s *store, after string) (names []string, _ error) {
	for name, err := range s.List(t.Context(), after) {
		if err != nil {
			return names, err
		}
		names = append(names, name)
	}
	return names, nil
}

func checkObjects(t *testing.T, s *store) {
	for _, size := range []int{0, 1, s.partSize - 1, s.partSize, 2*s.partSize + 1} {
		data := random(size)
		require.NoError(t, s.Put(t.Context(), "a/b", iotest.HalfReader(bytes.NewReader(data))))
		got, err := get(t, s, "a/b")
		require.NoError(t, err)
		require.True(t, bytes.Equal(data, got), size)
		require.NoError(t, s.Delete(t.Context(), "a/b"))
		require.NoError(t, s.Delete(t.Context(), "a/b"))
		require.Error(t, s.Put(t.Context(), "a/b", io.MultiReader(bytes.NewReader(data), iotest.ErrReader(io.ErrUnexpectedEOF))))
		_, err = get(t, s, "a/b")
		require.ErrorIs(t, err, fs.ErrNotExist)
	}
}

func checkListing(t *testing.T, s *store, n int) {
	neighbour := *s
	neighbour.prefix = strings.TrimSuffix(s.prefix, "/") + "2/"
	require.NoError(t, neighbour.Put(t.Context(), "other", http.NoBody))
	var names []string
	for i := range n {
		names = append(names, fmt.Sprintf("%d-c/0/%d/%04d.piece", 2*i/n, 6*i/n, i))
		require.NoError(t, s.Put(t.Context(), names[i], http.NoBody))
	}
	for _, after := range []string{"", names[0], "0-c/0/1/0", "0-c/0/9/0", "0-c/~", names[n-1], "1-c/~"} {
		got, err := list(t, s, after)
		require.NoError(t, err)
		want := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name <= after })
		assert.True(t, slices.Equal(want, got), "after %q: %d names instead of %d", after, len(got), len(want))
	}
	for range s.List(t.Context(), "") {
		break
	}
}

func TestRealS3(t *testing.T) {
	s3test.Start(t)
	s := open(t, "s3://bucket/a b+ü/100%?part-mib=5")
	checkObjects(t, s)
	checkListing(t, s, 2100)
	left, err := s.client.ListMultipartUploads(t.Context(), &sdk.ListMultipartUploadsInput{Bucket: &s.bucket})
	require.NoError(t, err)
	assert.Empty(t, left.Uploads)
	_, err = get(t, open(t, "s3://absent"), "a")
	assert.ErrorContains(t, err, "create the bucket")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "mistyped")
	_, err = get(t, open(t, "s3://bucket"), "a")
	assert.ErrorContains(t, err, "AWS_SECRET_ACCESS_KEY")
}

func TestEveryOtherRequestFails(t *testing.T) {
	for name, f := range map[string]fault{
		"control":           noFault,
		"slow down":         func(_ *mock, _ int64, w http.ResponseWriter, _ *http.Request) { refuse(w, 503, "SlowDown") },
		"too many requests": func(_ *mock, _ int64, w http.ResponseWriter, _ *http.Request) { w.WriteHeader(429) },
		"lost answer": func(m *mock, _ int64, _ http.ResponseWriter, r *http.Request) {
			m.serve(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		},
		"damaged upload": func(m *mock, _ int64, w http.ResponseWriter, r *http.Request) {
			r.Body = io.NopCloser(io.MultiReader(r.Body, strings.NewReader("x")))
			m.serve(w, r)
		},
		"completion fails with status 200": func(_ *mock, _ int64, w http.ResponseWriter, r *http.Request) {
			status := 500
			if r.Method == "POST" && r.URL.Query().Has("uploadId") {
				status = 200
			}
			refuse(w, status, "SlowDown")
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, m := newMock(t, func(m *mock, n int64, w http.ResponseWriter, r *http.Request) { []fault{noFault, f}[n%2](m, n, w, r) })
			checkObjects(t, s)
			checkListing(t, s, 12)
			assert.Empty(t, m.uploads)
		})
	}
}

func TestUploadIsAborted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	s, m := newMock(t, func(m *mock, n int64, w http.ResponseWriter, r *http.Request) {
		m.serve(w, r)
		if n == 2 {
			cancel()
		}
	})
	s.mostParts = 3
	assert.ErrorIs(t, s.Put(ctx, "cancelled", bytes.NewReader(random(300))), context.Canceled)
	assert.ErrorContains(t, s.Put(t.Context(), "large", bytes.NewReader(random(301))), "part-mib")
	assert.NoError(t, s.Put(t.Context(), "fits", bytes.NewReader(random(300))))
	assert.Empty(t, m.uploads)
	assert.Len(t, m.objects, 1)
}

// slowLink takes this long for each 32 KiB of a request.
type slowLink time.Duration

func (l slowLink) Do(r *http.Request) (*http.Response, error) {
	for err := error(nil); err == nil; {
		_, err = io.CopyN(io.Discard, r.Body, 32<<10)
		_ = notify.Sleep(r.Context(), time.Duration(l))
	}
	answer := httptest.NewRecorder()
	answer.Header().Set("ETag", "x")
	return answer.Result(), r.Context().Err()
}

func TestWatchdogTellsSlowFromStuck(t *testing.T) {
	s, _ := newMock(t, noFault)
	s.partSize = 5 << 20
	require.NoError(t, s.Delete(t.Context(), "a")) // loads the credentials in real time
	synctest.Test(t, func(t *testing.T) {
		put := func(pause time.Duration) error {
			s.client = sdk.New(s.client.Options(), func(o *sdk.Options) { o.HTTPClient = slowLink(pause) })
			return history.Object{}.Put(t.Context(), s, history.Header{}, io.NopCloser(bytes.NewReader(random(1<<20))))
		}
		assert.NoError(t, put(10*time.Second))
		assert.ErrorContains(t, put(time.Hour), "no progress")
	})
}

// inMemory is a service without sockets, for virtual time.
type inMemory http.HandlerFunc

func (serve inMemory) Do(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	serve(w, r)
	return w.Result(), r.Context().Err()
}

func TestWatchdogWaitsForWorkingService(t *testing.T) {
	s, m := newMock(t, noFault)
	require.NoError(t, s.Delete(t.Context(), "a")) // loads the credentials in real time
	synctest.Test(t, func(t *testing.T) {
		use := func(service inMemory) {
			s.client = sdk.New(s.client.Options(), func(o *sdk.Options) { o.HTTPClient = service })
		}
		complete := func(pause time.Duration) error {
			use(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == "POST" && r.URL.Query().Has("uploadId") {
					_ = notify.Sleep(r.Context(), pause)
				}
				m.serve(w, r)
			})
			return history.Object{}.Put(t.Context(), s, history.Header{}, io.NopCloser(bytes.NewReader(random(300))))
		}
		assert.NoError(t, complete(10*time.Minute))
		assert.ErrorContains(t, complete(time.Hour), "no progress")

		listEmptyPages := func(pause time.Duration) error {
			use(func(w http.ResponseWriter, r *http.Request) {
				_ = notify.Sleep(r.Context(), pause)
				next := r.URL.Query().Get("continuation-token") + "x"
				fmt.Fprint(w, page(len(next) < 10, next))
			})
			_, err := history.Open(t.Context(), s)
			return err
		}
		assert.ErrorContains(t, listEmptyPages(30*time.Second), "there is no archive")
		assert.ErrorContains(t, listEmptyPages(2*time.Minute), "no progress")
	})
}

func TestDownloadBreaks(t *testing.T) {
	for _, tt := range []struct {
		name, want string
		fault      fault
	}{
		{"many times", "", func(m *mock, _ int64, w http.ResponseWriter, r *http.Request) { m.servePart(w, r, 7) }},
		{"silently", "", func(m *mock, n int64, w http.ResponseWriter, r *http.Request) {
			m.servePart(w, r, 60)
			if n == 1 {
				<-r.Context().Done()
			}
		}},
		{"without progress", "keeps failing at byte 0", func(m *mock, _ int64, w http.ResponseWriter, r *http.Request) { m.servePart(w, r, 0) }},
		{"without ranges", "cannot continue", func(m *mock, _ int64, w http.ResponseWriter, r *http.Request) {
			r.Header.Del("Range")
			m.servePart(w, r, 7)
		}},
		{"and the object changes", "replaced", func(m *mock, _ int64, w http.ResponseWriter, r *http.Request) {
			m.objects["p/a"] = random(100)
			m.servePart(w, r, 7)
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s, m := newMock(t, tt.fault)
			if tt.name == "silently" {
				s.stall = time.Second
			}
			data := random(100)
			m.objects["p/a"] = data
			got, err := get(t, s, "a")
			if tt.want != "" {
				assert.ErrorContains(t, err, tt.want)
				return
			}
			assert.NoError(t, err)
			assert.Equal(t, data, got)
		})
	}
}

func TestOddListings(t *testing.T) {
	for want, pages := range map[string][]string{
		"[b c] <nil>":           {page(true, "1", "p/", "p/a", "p/b"), page(true, "2"), page(false, "", "p/b", "p/b/", "p/c")},
		"lists in order":        {page(true, "1", "p/c"), page(false, "", "p/b")},
		"truncated its listing": {page(true, "", "p/b")},
		"has ListObjectsV2":     {page(true, "1"), page(true, "1")},
		"its listing":           {page(true, "1"), page(true, "2"), page(true, "1")},
		"not a listing":         {"<html>Sign in</html>"},
	} {
		s, _ := newMock(t, func(_ *mock, n int64, w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, pages[n-1]) })
		assert.Contains(t, fmt.Sprint(list(t, s, "a")), want)
	}
}

func TestUnorderedServiceCanBeRead(t *testing.T) {
	var want history.Line
	for i := range uint64(3) {
		o := history.Object{Chain: history.Chain{Number: 1, Cluster: "c"}, Kind: history.Base}
		o.To.Index = i + 1
		want = append(want, o)
	}
	s, _ := newMock(t, func(_ *mock, _ int64, w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, page(false, "", "p/"+want[1].Name(), "p/"+want[0].Name(), "p/"+want[2].Name()))
	})
	a, err := history.Open(t.Context(), s)
	require.NoError(t, err)
	assert.Equal(t, []history.Line{want}, a.Lines)
}

func TestErrorsNameRemedy(t *testing.T) {
	for _, tt := range []struct {
		status     int
		code, want string
	}{
		{404, "NoSuchBucket", "create the bucket"},
		{404, "", "AWS_ENDPOINT_URL"},
		{403, "AccessDenied", "list the bucket"},
		{403, "InvalidAccessKeyId", "AWS_ACCESS_KEY_ID"},
		{301, "PermanentRedirect", "region of the bucket"},
		{400, "ExpiredRequest", "clock"},
		{503, "SlowDown", "later"},
	} {
		s, _ := newMock(t, func(_ *mock, _ int64, w http.ResponseWriter, _ *http.Request) { refuse(w, tt.status, tt.code) })
		_, errGet := get(t, s, "a")
		_, errList := list(t, s, "")
		for _, err := range []error{errGet, errList, s.Put(t.Context(), "a", http.NoBody), s.Delete(t.Context(), "a")} {
			assert.ErrorContains(t, err, tt.want)
			assert.NotErrorIs(t, err, fs.ErrNotExist)
		}
	}
	s3test.Use(t, "http://"+ports.Reserve(t))
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	assert.Regexp(t, "refused.*the service is up", open(t, "s3://bucket").Delete(t.Context(), "a"))
}

// The SDK shows this cause only in its text.
func TestMissingCredentialsAreNamed(t *testing.T) {
	s3test.Use(t, "http://"+ports.Reserve(t)) // it also turns the metadata service off
	t.Setenv("AWS_EC2_METADATA_SERVICE_ENDPOINT", "http://"+ports.Reserve(t))
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "")
	assert.ErrorContains(t, open(t, "s3://bucket").Delete(t.Context(), "a"), "there are no credentials")
}

func TestOpen(t *testing.T) {
	address := ports.Reserve(t)
	s3test.Use(t, "http://"+address)
	for location, want := range map[string]string{
		"s3://b":                                "b  16 true",
		" S3://b/x/y/\r\n":                      "b x/y/ 16 true",
		"s3://b/x?part-mib=64&path-style=false": "b x/ 64 false",
	} {
		s := open(t, location)
		assert.Equal(t, want, fmt.Sprintf("%s %s %d %t", s.bucket, s.prefix, s.partSize>>20, s.client.Options().UsePathStyle))
	}
	for _, location := range []string{"", "b/x", "s3://", "https://b/x", "s3://key:hidden@b", "s3://b:9000/x", "s3://b/../x", "s3://b--x-s3", "s3://b?part-mib=4", "s3://b?key=hidden"} {
		_, err := Open(t.Context(), location)
		require.ErrorIs(t, err, replica.ErrConfig, location)
		assert.NotContains(t, err.Error(), "hidden")
	}
	s3test.Use(t, address)
	_, err := Open(t.Context(), "s3://b")
	assert.ErrorContains(t, err, "https://host:port")
}

func TestUploadWithoutAnETag(t *testing.T) {
	for _, size := range []int{10, 250} {
		for _, tt := range []struct{ stores, hasOther bool }{{}, {hasOther: true}, {stores: true}} {
			s, m := newMock(t, func(m *mock, _ int64, w http.ResponseWriter, r *http.Request) {
				inParts := r.URL.Query().Has("uploadId")
				if last := r.Method == "POST" && inParts || r.Method == "PUT" && !inParts; !last {
					m.serve(w, r)
					return
				}
				if tt.stores {
					m.serve(httptest.NewRecorder(), r)
				}
				fmt.Fprint(w, "<R></R>")
			})
			if tt.hasOther {
				m.objects["p/a"] = []byte("other")
			}
			err := s.Put(t.Context(), "a", bytes.NewReader(make([]byte, size)))
			assert.Equal(t, tt.stores, err == nil, "%d bytes, %+v: %v", size, tt, err)
		}
	}
}

func TestListingDecodesKeys(t *testing.T) {
	for _, tt := range []struct{ prefix, encoding, key, want string }{
		{"a b+/", "url", "a+b%2B/c+%1B", "c \x1b"},
		{"a b+/", "url", "a%20b+/c", "c"},
		{"a b+/", "", "a b+/c+%41", "c+%41"},
		{"a b+/", "", "a+b%2B/c", "c"},
		{"100%/", "url", "100%/c", "c"},
		{"", "", "c%2Fd", "c/d"},
	} {
		s, _ := newMock(t, func(_ *mock, _ int64, w http.ResponseWriter, r *http.Request) {
			assert.Equal(t, "url", r.URL.Query().Get("encoding-type"))
			fmt.Fprint(w, strings.Replace(page(false, "", tt.key), "<R>", "<R><EncodingType>"+tt.encoding+"</EncodingType>", 1))
		})
		s.prefix = tt.prefix
		assert.Equal(t, map[string]error{tt.want: nil}, maps.Collect(s.List(t.Context(), "")), "%+v", tt)
	}
}
