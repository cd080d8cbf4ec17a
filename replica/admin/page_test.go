package admin_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// openPage opens a page, and enters the token.
func openPage(t *testing.T, handler http.Handler, window browser.Window) *browser.Page {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	p := browser.Open(t, server.URL+"/a/b/", window)
	p.Until("!document.getElementById('unlock').hidden")
	t.Logf("the page is complete after %s ms", p.See("Math.round(performance.now())"))
	unlock(p)
	return p
}

func unlock(p *browser.Page) {
	p.See("document.getElementById('token').focus()") // a click may miss, because advice comes and goes above it
	p.Type(" " + token + " ")
	p.Press("Enter", false)
	p.Until("document.getElementById('unlock').hidden")
}

func TestPageShowsNothingWithoutTheToken(t *testing.T) {
	server := httptest.NewServer(admin.Handler(oddMember{}, withToken))
	t.Cleanup(server.Close)
	p := browser.Open(t, server.URL, browser.Window{})
	shows(p, "summary", "needs the admin token")
	p.Screenshot("locked")
	require.Equal(t, "token", p.Focused())
	p.Type(token + "0")
	p.Press("Enter", false)
	shows(p, "locked", "is not the one")
	require.NotContains(t, p.See("document.body.innerText"), "host:1")
	unlock(p)
	shows(p, "member-1", "host:1")
}

// shows waits until an element contains a text.
func shows(p *browser.Page, id, text string) {
	var done bool
	p.Run(fmt.Sprintf(`return until(() => $(%q)?.textContent.includes(%q), %[2]q).catch((e) => { throw e + ' in ' + document.body.innerText; })`, id, text), &done)
}

const (
	markup  = `<img src=x onerror="alert(1)">`
	largeID = 1<<64 - 3
)

// oddMember has a peer with a large id, and has markup in all its texts.
type oddMember struct {
	replica.AnyMember
	removed chan uint64
}

func (oddMember) Done() <-chan struct{}                   { return nil }
func (oddMember) Survey(context.Context) []replica.Status { return nil }

func (oddMember) Status() replica.Status {
	return replica.Status{ID: 1, Leader: 1, Cluster: markup, Warnings: []string{markup}, Members: []replica.MemberStatus{
		{ID: 1, Address: "host:1", Voter: true}, {ID: largeID, Address: markup, NonVoter: true, LastError: markup},
	}}
}

func (m oddMember) Remove(_ context.Context, id uint64, _ ...replica.ChangeOption) error {
	m.removed <- id
	return errors.New(markup)
}

func (oddMember) Backup(_ context.Context, w io.Writer) error {
	_, err := w.Write(make([]byte, 1<<20))
	return cmp.Or(err, errors.New("the disk has failed"))
}

func TestPageKeepsTextAndLargeIDs(t *testing.T) {
	m, options := oddMember{removed: make(chan uint64, 2)}, withToken
	options.Private = true
	p := openPage(t, admin.Handler(m, options), browser.Window{Width: 390})
	id := strconv.FormatUint(largeID, 10)
	shows(p, "member-"+id, markup)
	p.Click("remove-" + id)
	p.Press("Escape", false)
	require.Equal(t, "remove-"+id, p.Focused())
	p.Press("Enter", false)
	shows(p, "dialog", "Remove "+markup)
	p.Click("confirm")
	shows(p, "said", "has failed: "+markup)
	require.Len(t, m.removed, 1)
	require.Equal(t, uint64(largeID), <-m.removed)
	require.Equal(t, "0", p.See("document.images.length"))
	require.Equal(t, "true", p.See("document.documentElement.scrollWidth <= innerWidth"))

	downloads := p.Downloads()
	p.Click("backup")
	shows(p, "said", "the disk has failed")
	saved, err := filepath.Glob(filepath.Join(downloads, "*.backup"))
	require.NoError(t, err)
	require.Empty(t, saved)
}

// Between two answers, the first member answers 500 commands of 4 ms in one second. The second reports no Usage.
func TestPageShowsOnlyWhatItKnows(t *testing.T) {
	var seconds atomic.Uint64
	var proxy atomic.Pointer[http.HandlerFunc]
	files := admin.Handler(oddMember{}, admin.Options{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/status" {
			files.ServeHTTP(w, r)
		} else if answer := proxy.Load(); answer != nil {
			(*answer)(w, r)
		} else {
			n := seconds.Add(1)
			usage := admin.Usage{UptimeSeconds: float64(n), Commands: 500 * n, CommandSeconds: float64(2 * n), DiskFree: 25e9, DiskSize: 100e9}
			_ = json.NewEncoder(w).Encode(admin.Status{
				Level: admin.OK, Leader: 1, Advice: []string{"The archive is up to date."},
				Notice: "The archive is up to date", NoticeCauses: []replica.Cause{"archive-works"},
				Members: []admin.Member{{ID: 1, State: admin.StateUp, Usage: &usage}, {ID: 2, State: admin.StateUp}},
			})
		}
	}))
	t.Cleanup(server.Close)
	p := browser.Open(t, server.URL, browser.Window{})
	for _, text := range []string{"500 served here", "Latency4 ms", "25 GB25%"} {
		shows(p, "member-1", text)
	}
	shows(p, "about", "The archive is up to date.")
	holds(p, `all('#advice li').length === 0`)
	holds(p, `all('#member-2 .value').filter((v) => v.textContent === 'not known').length === 4`)
	for _, answer := range []http.HandlerFunc{
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "{}") },
		func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		p.Click("pause")
		shows(p, "verdict", "Paused")
		proxy.Store(&answer)
		p.Click("pause")
		shows(p, "verdict", "No contact")
		holds(p, noActions)
	}
	proxy.Store(nil)
	shows(p, "verdict", "Healthy")
}

// ADMIN_GROUPS sets another number of groups. The test logs how long the page takes.
func TestPageOfHost(t *testing.T) {
	browser.Find(t)
	groups, err := strconv.Atoi(cmp.Or(os.Getenv("ADMIN_GROUPS"), "120"))
	require.NoError(t, err)
	network := rafttest.NewNetwork(t, 3)
	host := startHost(t, network, 1, groups)
	startHost(t, network, 2, groups)
	startHost(t, network, 3, groups)
	c := client{t, admin.Handler(host, withToken)}
	c.await("status", http.StatusOK, "none in trouble")
	c.await("ready", http.StatusOK, "ok")
	began := time.Now()
	c.get("groups")
	t.Logf("the list of %d groups takes %v", groups, time.Since(began))
	require.NoError(t, memberOf(host, 77).Close())

	p := openPage(t, c.handler, browser.Window{})
	require.Equal(t, "group-77", p.See("document.querySelector('#groups li').id"))
	shows(p, "summary", "1 critical; the weakest group tolerates no further failure")
	p.Screenshot("host")
	p.Click("next")
	shows(p, "range", "101 to ")
	p.Click("open-110")
	shows(p, "title", "Group 110")
	shows(p, "summary", "leads")
	p.Click("verify")
	shows(p, "said", "Group 110: The states of the members are equal.")
	p.Click("back")
	shows(p, "members-heading", "Hosts")

	_, err = replica.Start(t.Context(), host, replica.Group{ID: 77}, newSum(""))
	require.NoError(t, err)
	network.Kill(3)
	p = openPage(t, c.handler, browser.Window{Width: 390, Height: 1300, Dark: true})
	shows(p, "member-3", "silent")
	p.Screenshot("host-phone")
	require.Equal(t, "true", p.See("document.documentElement.scrollWidth <= innerWidth"))
	startHost(t, network, 4, groups)
	shows(p, "member-3", "leads 0 of")
	shows(p, "member-3", "Replace")
	p.Click("replace-3")
	p.Type(network.Address(4))
	p.Press("Tab", false)
	p.Type("3")
	p.Press("Enter", false)
	shows(p, "said", "cannot replace itself")
	p.Click("replace-3")
	p.Type(network.Address(4)) // the id is optional
	p.Press("Enter", false)
	shows(p, "said", "has taken the place of "+network.Address(3))
	shows(p, "summary", "none in trouble")
}
