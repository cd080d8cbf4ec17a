package member

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/raft/raft/internal/sys/checked"
)

// sumHeader holds the checksum of a request to a peer, or of its answer. Without TLS, one flipped bit could
// otherwise remove the wrong member.
const sumHeader = "Raft-Sum"

// requestSum leaves out the base of the URL, which a proxy may change.
func requestSum(r *http.Request, body []byte) string {
	_, path, _ := strings.Cut(r.URL.Path, peerPrefix)
	return sumOf(fmt.Sprintln(r.Method, path, r.URL.Query().Encode()), body)
}

func answerSum(status int, body []byte) string { return sumOf(fmt.Sprintln(status), body) }

func sumOf(head string, body []byte) string {
	return fmt.Sprintf("%08x", checked.Sum(append([]byte(head), body...)))
}

var errNoSum = errors.New("the header " + sumHeader + " is missing, so a member is too old, or a proxy removes headers; " +
	"upgrade older members to 0.14 first, and let proxies pass all Raft- headers in both directions")

// checkAnswer returns an error if an answer may have been changed on its way.
func checkAnswer(resp *http.Response, body []byte) error {
	status := resp.StatusCode
	switch sum := resp.Header.Get(sumHeader); {
	case sum == answerSum(status, body):
		return nil
	case sum != "":
		return checked.ErrGarbled
	case strings.HasSuffix(resp.Request.URL.Path, livesPath): // a starting member of 0.14 answers without a sum
		return nil
	case status < http.StatusMultipleChoices || status == http.StatusConflict || status == http.StatusGone:
		return errNoSum
	}
	return nil // a proxy, or the member, has refused the request before it reached withSums
}

// withSums checks the sum of each request, and gives its answer one.
func withSums(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sum := r.Header.Get(sumHeader)
		if sum == "" {
			http.Error(w, errNoSum.Error(), http.StatusBadRequest)
			return
		}
		body, err := io.ReadAll(io.LimitReader(r.Body, maxAnswerBytes))
		if err != nil || sum != requestSum(r, body) {
			http.Error(w, checked.ErrGarbled.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		answer := &heldAnswer{ResponseWriter: w, status: http.StatusOK}
		next.ServeHTTP(answer, r)
		w.Header().Set(sumHeader, answerSum(answer.status, answer.body.Bytes()))
		w.WriteHeader(answer.status)
		_, _ = answer.body.WriteTo(w) // the peer notices a failure
	})
}

// heldAnswer keeps an answer back until its sum is known.
type heldAnswer struct {
	http.ResponseWriter
	status int
	body   bytes.Buffer
}

func (a *heldAnswer) WriteHeader(status int)      { a.status = status }
func (a *heldAnswer) Write(b []byte) (int, error) { return a.body.Write(b) }
func (a *heldAnswer) Unwrap() http.ResponseWriter { return a.ResponseWriter }
