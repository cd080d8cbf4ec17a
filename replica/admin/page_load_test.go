package admin_test

import (
	"context"
	"fmt"
	"net"
	"net/http/httptest"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/admin"
)

// These tests also take pictures. To make that of the manual again, run this in the root of the repository:
//
//	export PAGE_SCREENSHOTS=$(mktemp -d)
//	RAFTTEST_LONG=1 go test ./replica/admin -run TestPageUnderLoad && cp $PAGE_SCREENSHOTS/healthy-1280-light.png docs/page.png

// onRealDisks returns the configurations of three members with TCP and real directories.
func onRealDisks(t *testing.T) (all []replica.Config) {
	addresses, ports := map[uint64]string{}, map[string]string{}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", ports[address])
	}
	for id := uint64(1); id <= 3; id++ {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		addresses[id] = fmt.Sprintf("server-%d:7000", id)
		ports[addresses[id]] = l.Addr().String()
		all = append(all, replica.Config{ID: id, Members: addresses, Listener: l, Dial: dial, Plaintext: true, Dir: t.TempDir(), Logger: quiet})
	}
	return all
}

// keepBusy sends commands until the test ends.
func keepBusy(t *testing.T, m *replica.Member[*sum, int, int], callers int, pause time.Duration) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for range callers {
		running.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(pause) {
				_, _ = m.Do(t.Context(), 1) // it fails when the test stops members
			}
		})
	}
}

// pictures saves the page in both sizes and both schemes, if pictures are wanted. It first lets the figures settle.
func pictures(p *browser.Page, name string, settle time.Duration) {
	if os.Getenv("PAGE_SCREENSHOTS") == "" {
		return
	}
	time.Sleep(settle)
	for _, width := range []int{1280, 390} {
		p.Resize(browser.Window{Width: width})
		time.Sleep(1500 * time.Millisecond) // for the next refresh
		for scheme, dark := range map[string]bool{"light": false, "dark": true} {
			w := browser.Window{Width: width, Dark: dark}
			p.Run("return document.body.offsetHeight", &w.Height)
			p.Resize(w)
			p.Screenshot(fmt.Sprint(name, "-", width, "-", scheme))
		}
	}
}

// holds waits until a JavaScript expression is true.
func holds(p *browser.Page, expression string) {
	var done bool
	p.Run(`return until(() => `+expression+`).catch((e) => { throw e + ' in ' + document.body.innerText; })`, &done)
}

const (
	noActions = `!all('#tools button, .member button').some((b) => b.checkVisibility())`
	// allBusy: three members and the overview have commands and a latency.
	allBusy = `all(':is([data-figure=commands], [data-figure=latency]) .value').filter((v) => parseFloat(v.textContent) > 0).length === 8`
)

func TestPageUnderLoad(t *testing.T) {
	browser.Find(t)
	var members []*replica.Member[*sum, int, int]
	for i, cfg := range onRealDisks(t) {
		m, err := replica.Open(t.Context(), cfg, newSum(""))
		require.NoError(t, err)
		t.Cleanup(func() { _ = m.Close() })
		keepBusy(t, m, 40-10*i, 20*time.Millisecond)
		members = append(members, m)
	}
	require.NoError(t, members[0].Bootstrap(t.Context()))
	server := httptest.NewServer(admin.Handler(members[0], withToken))
	defer server.Close()
	p := browser.Open(t, server.URL, browser.Window{Width: 390})
	shows(p, "verdict", "Locked")
	holds(p, noActions)
	pictures(p, "locked", 0)
	unlock(p)
	shows(p, "verdict", "Healthy")
	holds(p, allBusy)
	if _, size := raftlog.OS().(disk.Measurable).Space(t.TempDir()); size > 0 {
		holds(p, `all('[data-figure=disk] .value:not(.absent)').length === 4`)
	}
	holds(p, `all('[data-action=lead]').length === 2 && all('button:disabled').length === 0`)
	pictures(p, "healthy", 10*time.Second)

	require.NoError(t, members[2].Close())
	shows(p, "verdict", "Warning")
	holds(p, `$('members').firstChild.id === 'member-3' && !$('lead-3') && $('replace-3') !== null`)
	pictures(p, "one-down", 3*time.Second)

	require.NoError(t, members[1].Close())
	shows(p, "verdict", "Critical")
	holds(p, noActions)
	pictures(p, "no-majority", 5*time.Second)

	server.Close()
	shows(p, "verdict", "No contact")
	pictures(p, "no-contact", 0)
}

func TestPageOfHostSaysCauseOnce(t *testing.T) {
	browser.Find(t)
	var hosts []*replica.Host
	for _, cfg := range onRealDisks(t) {
		host, err := replica.NewHost(cfg)
		require.NoError(t, err)
		t.Cleanup(func() { _ = host.Close() })
		require.NoError(t, host.Bootstrap(t.Context()))
		for group := range uint64(50) {
			m, err := replica.Start(t.Context(), host, replica.Group{ID: group + 1}, newSum(""))
			require.NoError(t, err)
			keepBusy(t, m, int(group%4), 300*time.Millisecond)
		}
		hosts = append(hosts, host)
	}
	p := openPage(t, admin.Handler(hosts[0], withToken), browser.Window{Width: 390})
	shows(p, "verdict", "Healthy")
	holds(p, allBusy)
	pictures(p, "host-healthy", 3*time.Second)
	require.NoError(t, hosts[2].Close())
	holds(p, `all('[data-level=warning].cause li').length === 50 && document.body.innerText.split('no response from').length === 2`)
	pictures(p, "host-one-cause", 5*time.Second)
}
