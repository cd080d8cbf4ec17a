package admin_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/browser"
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
	p.Click("token")
	p.Type(" " + token + " ")
	p.Press("Enter", false)
	p.Until("document.getElementById('unlock').hidden")
	return p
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
	require.Equal(t, "group-77", p.See("document.getElementById('groups').firstChild.id"))
	shows(p, "summary", "1 critical; no other host may fail")
	p.Screenshot("host")
	p.Click("next")
	shows(p, "range", "51 to 100 of ")
	p.Click("open-60")
	shows(p, "title", "Group 60")
	p.Click("verify")
	shows(p, "said", "Group 60: The states of the members are equal.")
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
