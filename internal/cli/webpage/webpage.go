// Package webpage serves the web pages that show a cluster. The directory shared holds what they have in
// common: the style, helpers for the DOM, and the list of members.
package webpage

import (
	"bytes"
	"embed"
	"io/fs"
	"net/http"
	"path"
	"time"
)

//go:embed shared
var shared embed.FS

// policy lets a page load only its own files, and prevents other pages from embedding it.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// types holds the type of each kind of file. Package mime would ask the system, which may be wrong.
var types = map[string]string{
	".html": "text/html; charset=utf-8",
	".css":  "text/css; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
}

// Protect sets the headers that keep a browser from running, embedding or reinterpreting an answer.
func Protect(w http.ResponseWriter) {
	w.Header().Set("Content-Security-Policy", policy)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Referrer-Policy", "no-referrer")
}

// Serve answers with a file from the directory "page" of own, or else with a shared one. If there is no
// such file, it writes nothing, and returns false.
func Serve(w http.ResponseWriter, r *http.Request, own fs.FS, name string) (found bool) {
	data, err := fs.ReadFile(own, "page/"+name)
	if err != nil {
		data, err = shared.ReadFile("shared/" + name)
	}
	if err != nil {
		return false
	}
	Protect(w)
	w.Header().Set("Cache-Control", "no-cache")
	w.Header().Set("Content-Type", types[path.Ext(name)])
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(data))
	return true
}
