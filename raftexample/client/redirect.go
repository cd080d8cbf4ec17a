package client

import (
	"errors"
	"net/http"
)

// maxRedirects limits the redirects of a request, as net/http does by default.
const maxRedirects = 10

// withSafeRedirects returns a copy of hc that follows a redirect only if the request stays the
// same: the method must not change, TLS must not be dropped, and a request with a token must
// stay at the same origin. Any other redirect is returned as the answer.
func withSafeRedirects(hc *http.Client, hasToken bool) *http.Client {
	safe, next := *hc, hc.CheckRedirect
	safe.CheckRedirect = func(r *http.Request, via []*http.Request) error {
		first, last := via[0], via[len(via)-1]
		switch {
		case r.Method != first.Method, // for some redirects, PUT and DELETE become GET
			last.URL.Scheme == "https" && r.URL.Scheme != "https",
			hasToken && (r.URL.Scheme != first.URL.Scheme || r.URL.Host != first.URL.Host):
			return http.ErrUseLastResponse
		case next != nil:
			return next(r, via)
		case len(via) >= maxRedirects:
			return errors.New("stopped after 10 redirects")
		}
		return nil
	}
	return &safe
}

// redirectMessage describes a redirect that was not followed.
func redirectMessage(resp *http.Response) string {
	to, err := resp.Location()
	if err != nil {
		return resp.Status
	}
	to.User, to.Path, to.RawPath, to.RawQuery, to.Fragment = nil, "", "", "", ""
	return resp.Status + ": this endpoint is not a cluster member, but sends clients to " + to.String() +
		": the request had no effect; give the URL of a member as the endpoint"
}
