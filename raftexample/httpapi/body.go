package httpapi

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"golang.org/x/sync/semaphore"
)

// freeBytes is the part of each body that does not count towards Options.MaxBodyBytes. So small
// requests are served even while large ones use up that limit.
const freeBytes = 16 << 10

// unreadBodyTimeout limits the time for a body that no handler reads. net/http reads the rest of
// such a body before it reuses or closes the connection.
const unreadBodyTimeout = time.Second

// LimitBodies wraps a handler, and sets a short read deadline for each request with a body. The
// deadline is meant for bodies that the handler ignores. To receive a body, the handler must set a
// later deadline.
//
// A request without a body gets no deadline. While the handler of such a request runs, net/http
// reads from the connection to detect a disconnect. If that read timed out, net/http would cancel
// the request's context.
func LimitBodies(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			_ = setReadDeadline(w, time.Now().Add(unreadBodyTimeout)) // an error means that the connection is closed
		}
		next.ServeHTTP(w, r)
	})
}

// bodiless refuses requests with a body, because the body would have no effect.
func bodiless(serve endpoint) endpoint {
	return func(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
		if r.ContentLength != 0 && !hasEmptyChunks(r) {
			w.Header().Set("Connection", "close") // so the server does not wait for the body
			return errorf(http.StatusBadRequest, "a %s request to this path must not have a body", r.Method)
		}
		return serve(ctx, w, r)
	}
}

// simple refuses requests with a body or parameters, because these would have no effect.
func simple(serve endpoint) endpoint {
	return bodiless(func(ctx context.Context, w http.ResponseWriter, r *http.Request) error {
		if err := query(r).err; err != nil {
			return err
		}
		return serve(ctx, w, r)
	})
}

// hasEmptyChunks reports whether r has an empty body of unannounced length. Some clients and
// proxies send such a body instead of none. The check reads from the body, but waits no longer than
// the deadline that LimitBodies has set.
func hasEmptyChunks(r *http.Request) bool {
	if r.ContentLength > 0 {
		return false
	}
	_, err := io.ReadFull(r.Body, make([]byte, 1))
	return errors.Is(err, io.EOF)
}

// checkWhole refuses a body that is only a part of a value, or is compressed. Otherwise these
// bytes would be stored as the value.
func checkWhole(w http.ResponseWriter, r *http.Request) error {
	if r.Header.Get("Content-Range") != "" {
		return errorf(http.StatusBadRequest, "Content-Range is not supported: send the whole value")
	}
	if coding := r.Header.Get("Content-Encoding"); coding != "" && !strings.EqualFold(coding, "identity") {
		w.Header().Set("Accept-Encoding", "identity")
		return errorf(http.StatusUnsupportedMediaType, "Content-Encoding %q is not supported: send the body unencoded", coding)
	}
	return nil
}

// reservation is the memory that a request has reserved for a body. Options.MaxBodyBytes limits the
// reservations of all requests together.
type reservation struct {
	h    *Handler
	w    http.ResponseWriter
	of   *semaphore.Weighted // the common limit: Handler.bodies or Handler.answers
	held int64
}

// grow enlarges the reservation, if necessary, to cover a body of this size.
func (s *reservation) grow(size int) error {
	more := int64(size-freeBytes) - s.held
	if more <= 0 {
		return nil
	}
	if !s.of.TryAcquire(more) {
		// Close the connection, because further requests on it would need memory, too.
		s.w.Header().Set("Connection", "close")
		return errorf(http.StatusServiceUnavailable,
			"requests in progress have reached the limit of %d bytes of memory: try again later", s.h.opts.MaxBodyBytes)
	}
	s.held += more
	return nil
}

func (s *reservation) release() {
	s.of.Release(s.held)
	s.held = 0
}

const (
	// maxReads limits the number of requests that look up a value at the same time. This also
	// limits the memory that is not reserved yet: a request can reserve memory for a value only
	// after the database has loaded the value.
	maxReads = 16
	// maxLists limits the number of key listings that are read at the same time. This also limits
	// the memory that is not reserved yet: the size of a listing is known only after it is read.
	maxLists = 4
	// maxWaitingLists limits the number of list requests in progress, including waiting ones. With
	// a higher limit, requests would wait too long.
	maxWaitingLists = 64
)

// read calls the given function, which reads from the store. Unless stale is set, read first calls
// Store.Barrier.
//
// If the function fails, it must keep no reference to the data that it has read. No memory is
// reserved for these data, so hundreds of failing requests could together exceed the memory limit.
func (h *Handler) read(ctx context.Context, stale bool, take func(ctx context.Context) error) error {
	ctx, end, err := h.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	if !stale {
		if err := h.store.Barrier(ctx); err != nil {
			return err
		}
	}
	return take(ctx)
}

var errTooManyReads = errorf(http.StatusServiceUnavailable, "too many reads are in progress: try again")

// readBody reads a body of at most limit bytes. The returned function gives back the memory that
// was reserved for the body.
func (h *Handler) readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, func(), error) {
	held := &reservation{h: h, w: w, of: h.bodies}
	data, err := h.receive(w, r, limit, held)
	if err != nil {
		held.release()
		w.Header().Set("Connection", "close") // so the server does not wait for the rest of the body
		return nil, nil, h.bodyError(err)
	}
	return data, held.release, nil
}

func (h *Handler) receive(w http.ResponseWriter, r *http.Request, limit int64, held *reservation) ([]byte, error) {
	if err := checkWhole(w, r); err != nil {
		return nil, err
	}
	if r.ContentLength > limit {
		return nil, tooLarge(limit)
	}
	if r.ContentLength >= 0 {
		limit = r.ContentLength
	}
	if err := setReadDeadline(w, time.Now().Add(h.opts.BodyTimeout)); err != nil {
		return nil, err // the connection is closed already
	}
	data, err := readAll(http.MaxBytesReader(w, r.Body, limit), int(limit), held)
	if err != nil {
		return nil, err
	}
	// Clear the deadline. After the body, net/http goes on reading from the connection to detect a
	// disconnect. If that read timed out, net/http would cancel the request's context.
	return data, setReadDeadline(w, time.Time{})
}

// setReadDeadline sets a deadline for reads. It does nothing if w does not support deadlines, as in
// some tests.
func setReadDeadline(w http.ResponseWriter, at time.Time) error {
	err := http.NewResponseController(w).SetReadDeadline(at)
	if errors.Is(err, http.ErrNotSupported) {
		return nil
	}
	return err
}

// readAll reads up to the end of a body of at most limit bytes. It allocates memory as the bytes
// arrive, not for the announced length at once.
func readAll(body io.Reader, limit int, held *reservation) ([]byte, error) {
	var data []byte
	for {
		if len(data) == cap(data) {
			size := min(limit+1, max(freeBytes, 2*cap(data))) // limit+1 leaves room for the read that returns EOF
			if err := held.grow(size); err != nil {
				return nil, err
			}
			data = append(make([]byte, 0, size), data...)
		}
		n, err := body.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		if errors.Is(err, io.EOF) {
			return data, nil
		}
		if err != nil {
			return nil, err
		}
	}
}

func (h *Handler) bodyError(err error) error {
	if _, ok := errors.AsType[*statusError](err); ok {
		return err
	}
	if longer, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return tooLarge(longer.Limit)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errorf(http.StatusRequestTimeout, "the body did not arrive within %v", h.opts.BodyTimeout)
	}
	return errorf(http.StatusBadRequest, "the body cannot be read: %v", err)
}

func tooLarge(limit int64) error {
	return errorf(http.StatusRequestEntityTooLarge, "the body has more than %d bytes", limit)
}
