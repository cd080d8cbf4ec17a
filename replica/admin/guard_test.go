package admin_test

import (
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica/admin"
)

func TestAccess(t *testing.T) {
	cookie := needsCookie
	publicStatus := func(r *http.Request) error {
		if name := path.Base(r.URL.Path); name == "status" || name == "groups" {
			return nil
		}
		return cookie(r)
	}
	const local, named, bearer, session = "http://127.0.0.1", "http://other.test", "Authorization: Bearer " + token, "Cookie: session=1"
	type o = admin.Options
	synctest.Test(t, func(t *testing.T) {
		member := newCluster(t).Member(1)
		for _, test := range []struct {
			name                  string
			options               o
			origin, headers       string
			metrics, read, manage int
			text                  string
		}{
			{"no token is set", o{}, local, bearer, 200, 200, 403, "read-only"},
			{"an empty token is none", o{}, local, "Authorization: Bearer ", 200, 200, 403, "read-only"},
			{"the token", o{Token: token}, named, bearer, 200, 200, 200, ""},
			{"none is sent", o{Token: token}, local, "", 200, 401, 401, "needs the admin token"},
			{"a wrong one", o{Token: token}, local, bearer + "0", 200, 401, 401, "not the one"},
			{"as an editor saves it", o{Token: "\ufeff\"" + token + "\"\r\n"}, local, bearer, 200, 200, 200, ""},
			{"sent with quotes", o{Token: token}, local, "Authorization: bearer '" + token + "'", 200, 200, 200, ""},
			{"a blank token", o{Token: "\n"}, local, "Authorization: Bearer ", 200, 403, 403, "is empty"},
			{"two lines", o{Token: "# ours\n" + token}, local, bearer, 200, 403, 403, "several lines"},
			{"a short token", o{Token: token[:15]}, local, "Authorization: Bearer " + token[:15], 200, 403, 403, "at least 16"},
			{"a short one in quotes", o{Token: "'" + token[:15] + "'\n"}, local, "Authorization: Bearer " + token[:15], 200, 403, 403, "at least 16"},
			{"a cookie beside a short token", o{Token: "admin", Authorize: cookie}, local, session, 200, 200, 200, ""},
			{"private", o{Token: token, Private: true}, local, "", 401, 401, 401, "needs the admin token"},
			{"private, with the token", o{Token: token, Private: true}, local, bearer, 200, 200, 200, ""},
			{"private, without a token", o{Private: true}, local, bearer, 403, 403, 403, "only probes"},
			{"a cookie", o{Authorize: cookie}, local, session + "|Sec-Fetch-Site: same-origin", 200, 200, 200, ""},
			{"no cookie", o{Authorize: cookie}, local, "", 200, 403, 403, "log in first"},
			{"a cookie beside a token", o{Token: token, Authorize: cookie}, local, session, 200, 200, 200, ""},
			{"a public status", o{Authorize: publicStatus}, local, "", 200, 200, 403, "log in first"},
			{"a public status, and a cookie", o{Authorize: publicStatus}, local, session, 200, 200, 200, ""},
			// A link may lead to the status. The browser does not show the response to the other site.
			{"another site", o{Authorize: cookie}, local, session + "|Sec-Fetch-Site: cross-site", 200, 200, 403, "another site"},
			{"another port", o{Authorize: cookie}, local, session + "|Origin: http://127.0.0.1:81", 200, 200, 403, "another site"},
			{"a sandboxed frame", o{Authorize: cookie}, local, session + "|Origin: null", 200, 200, 403, "another site"},
			{"DNS rebinding", o{Authorize: cookie}, named, session + "|Origin: " + named, 200, 403, 403, "Options.Hosts"},
			{"a name with TLS", o{Authorize: cookie}, "https://other.test", session, 200, 200, 200, ""},
			{"a known name", o{Authorize: cookie, Hosts: []string{"Other.test:80"}}, named, session, 200, 200, 200, ""},
			{"an unknown name", o{Authorize: cookie, Hosts: []string{"ours.test"}}, named, session, 403, 403, 403, "Options.Hosts"},
		} {
			test.options.Logger = quiet
			handler := admin.Handler(member, test.options)
			send := func(request string) *httptest.ResponseRecorder {
				method, route, _ := strings.Cut(request, " ")
				r, w := httptest.NewRequest(method, test.origin+"/"+route, nil), httptest.NewRecorder()
				for header := range strings.SplitSeq(test.headers, "|") {
					name, value, _ := strings.Cut(header, ": ")
					r.Header.Set(name, value)
				}
				handler.ServeHTTP(w, r)
				return w
			}
			managing := []string{"POST snapshot", "POST ticket", "GET backup"}
			if test.manage != http.StatusOK {
				managing = append(managing, "POST add", "POST replace", "POST remove", "POST move", "POST lead", "POST verify", "POST restore")
			}
			for _, request := range managing {
				w := send(request)
				assert.Equal(t, test.manage, w.Code, "%s: %s", test.name, request)
				assert.Contains(t, w.Body.String(), test.text, test.name)
			}
			for request, want := range map[string]int{
				"GET status": test.read, "HEAD status": test.read, "GET metrics": test.metrics,
				"GET health": 200, "GET ready": 200, "GET ": 200, "GET main.js": 200, "GET download?ticket=": 403,
			} {
				w := send(request)
				assert.Equal(t, want, w.Code, "%s: %s", test.name, request)
				assert.Empty(t, w.Header().Get("Access-Control-Allow-Origin"))
			}
			if test.read != http.StatusOK {
				assert.Equal(t, test.read, send("GET groups").Code, test.name)
				assert.Contains(t, send("GET status").Body.String(), test.text, test.name)
			}
		}
	})
}

func TestHandlerWorksBelowAnyPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := admin.Handler(newCluster(t).Member(1), admin.Options{})
		for _, handler := range []http.Handler{h, http.StripPrefix("/raft", h), http.StripPrefix("/raft/", h)} {
			for route, kind := range map[string]string{"": "text/html", "main.js": "text/javascript", "base.css": "text/css", "status": "application/json"} {
				w := client{t, handler}.get(route)
				require.Equal(t, http.StatusOK, w.Code, route)
				require.Contains(t, w.Header().Get("Content-Type"), kind)
				require.Contains(t, w.Header().Get("Content-Security-Policy"), "frame-ancestors 'none'")
			}
		}
		w := httptest.NewRecorder()
		http.StripPrefix("/a/raft", h).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/a/raft", nil))
		require.Equal(t, "./raft/", w.Header().Get("Location"))
	})
}
