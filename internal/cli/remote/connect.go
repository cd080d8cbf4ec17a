package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/cli"
	"github.com/raft/raft/internal/cli/cmdline"
	"github.com/raft/raft/internal/sys/access"
	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/replica/certs"
)

// These limit a list of URLs.
const mostURLs, longestURL = 10_000, 8 << 10

// Endpoints returns the handlers that the flags and the environment name.
func (f *Flags) Endpoints() (all []*Endpoint, _ error) {
	list, err := f.setting("URL", strings.Join(f.urls, ","), f.urlFile)
	if err != nil {
		return nil, err
	}
	token, err := f.readToken()
	if err != nil {
		return nil, err
	}
	config, err := f.clientTLS()
	if err != nil {
		return nil, err
	}
	if len(f.Groups) > 1 {
		return nil, cli.Usagef("this command accepts only one group in --group")
	}
	dial := f.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}
	client := &http.Client{
		Transport: &http.Transport{
			Proxy:             http.ProxyFromEnvironment,
			DialContext:       dial,
			TLSClientConfig:   config,
			DisableKeepAlives: true,
		},
		// A redirect would turn a POST into a GET, and might pass the token on.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	for line := range strings.Lines(textfile.UnifyLineEnds(list)) {
		line, _, _ = strings.Cut(line, "#")
		for _, text := range cmdline.Items(line) {
			if len(all) == mostURLs || len(text) > longestURL {
				return nil, cli.Usagef("the list may have at most %d URLs, of at most %d bytes each", mostURLs, longestURL)
			}
			u, err := parseURL(text, config != nil)
			if err != nil {
				return nil, err
			}
			if f.exposes(token, u) {
				return nil, cli.Usagef("the token would be sent unencrypted to %s: use https, "+
					"or allow this with --insecure-token", u.Host)
			}
			if len(f.Groups) > 0 {
				u.RawQuery = fmt.Sprintf("group=%d", f.Groups[0])
			}
			all = append(all, &Endpoint{URL: u, Client: client, program: f.program, token: token})
		}
	}
	if len(all) == 0 {
		return nil, cli.Usagef("no URL specified: set --url or RAFTCTL_URL to where your application serves admin.Handler, " +
			"such as https://host:8000/raft/")
	}
	return all, nil
}

// setting returns a value that is given directly or as a file. Flags come before the environment.
func (f *Flags) setting(name, value, file string) (string, error) {
	both := fmt.Sprintf("--%s and --%[1]s-file", strings.ToLower(name))
	if value == "" && file == "" {
		value = f.getenv("RAFTCTL_" + name)
		file = f.getenv("RAFTCTL_" + name + "_FILE")
		both = fmt.Sprintf("RAFTCTL_%s and RAFTCTL_%[1]s_FILE", name)
	}
	switch {
	case file == "":
		return value, nil
	case value != "":
		return "", cli.Usagef("%s: set only one of them", both)
	}
	text, err := textfile.Read(file, textfile.Small)
	if err == nil && strings.TrimSpace(text) == "" {
		err = fmt.Errorf("%s is empty", file)
	}
	return text, err
}

func (f *Flags) readToken() (string, error) {
	text, err := f.setting("TOKEN", f.token, f.tokenFile)
	if err != nil || text == "" {
		return "", err
	}
	token, err := access.CleanToken(text)
	if err != nil {
		return "", fmt.Errorf("the token cannot be used: %w", err)
	}
	return token, nil
}

// clientTLS returns nil if no file is named.
func (f *Flags) clientTLS() (_ *tls.Config, err error) {
	files := certs.Files{
		CA:   cmp.Or(f.ca, f.getenv("RAFTCTL_CA")),
		Cert: cmp.Or(f.cert, f.getenv("RAFTCTL_CERT")),
		Key:  cmp.Or(f.key, f.getenv("RAFTCTL_KEY")),
	}
	if (files.Cert == "") != (files.Key == "") {
		return nil, cli.Usagef("--cert and --key must be used together")
	}
	return files.ClientConfig()
}

// parseURL reads the URL of a handler. Without a scheme, it is https if secure is set. Of its parameters, only
// the group is kept, so that the address of the page can be pasted.
func parseURL(text string, secure bool) (*url.URL, error) {
	full := strings.Trim(text, `"'`)
	if !strings.Contains(full, "://") {
		full = map[bool]string{false: "http://", true: "https://"}[secure] + full
	}
	u, err := url.Parse(full)
	switch {
	case strings.Contains(text, "@"):
		return nil, cli.Usagef("a URL must not contain a user or password: pass the token with --token-file")
	case err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https":
		return nil, cli.Usagef("%q is not a valid URL: expected a form such as https://host:8000/raft/", text)
	}
	group := u.Query().Get("group")
	u.RawQuery, u.Fragment = "", ""
	if _, err := strconv.ParseUint(group, 10, 64); err == nil {
		u.RawQuery = "group=" + group
	} else if group != "" {
		return nil, cli.Usagef("%q: the group must be a whole number", text)
	}
	return u, nil
}

// exposes reports whether others could read a token on its way to a URL, and the user has not allowed that.
func (f *Flags) exposes(token string, u *url.URL) bool {
	return token != "" && u.Scheme == "http" && !isLoopback(u.Hostname()) && !f.insecureToken
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

// Connect returns the handler that is best suited for a change, or the reason why it would refuse one.
func (f *Flags) Connect(ctx context.Context) (*Answer, error) {
	all, err := f.Endpoints()
	if err != nil {
		return nil, err
	}
	a, err := Choose(ctx, all, f.Timeout)
	if err == nil {
		err = a.MayChange()
	}
	return a, err
}
