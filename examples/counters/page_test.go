package main

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/examples/internal/processes"
	"github.com/raft/raft/internal/testing/browser"
)

// An operator sees a killed member with its cause, replaces it, hands over, verifies, and takes a backup.
func TestPageReplacesKilledMember(t *testing.T) {
	byKeys := func(p *browser.Page, id string) {
		if p.Focused() != id {
			p.TabTo(id)
		}
		if p.See("document.activeElement.tagName") == "BUTTON" {
			p.Press("Enter", false)
		}
	}
	for _, c := range []struct {
		name   string
		window browser.Window
		use    func(p *browser.Page, id string)
	}{
		{"mouse", browser.Window{Width: 1280}, (*browser.Page).Click},
		{"keyboard", browser.Window{Width: 390, Height: 900, Dark: true}, byKeys},
	} {
		t.Run(c.name, func(t *testing.T) { testPage(t, c.name, c.window, c.use) })
	}
}

func testPage(t *testing.T, name string, window browser.Window, use func(*browser.Page, string)) {
	browser.Find(t)
	dir := t.TempDir()
	var c *processes.Cluster
	c = processes.New(t, func(id int) []string {
		return []string{"-id", strconv.Itoa(id), "-port", strconv.Itoa(c.Port()), "-dir", dir}
	})
	c.Start(1, 2, 3)
	c.Await(t.Context(), 1, "raft/ready")
	c.Must(t.Context(), http.MethodPost, 1, "visits?by=7")
	p := browser.Open(t, fmt.Sprintf("http://127.0.0.1:%d/raft/", c.Port()+1001), window)
	address := func(n int) string { return fmt.Sprintf("127.0.0.1:%d", c.Port()+n) }
	shows := func(id, text string) {
		t.Helper()
		var done bool
		p.Run(fmt.Sprintf(`return until(() => $(%q).textContent.includes(%q), %[2]q).catch((e) => { throw e + ' in ' + document.body.innerText; })`, id, text), &done)
	}
	idOf := func(n int) (id string) {
		p.Run(fmt.Sprintf(`return (await until(() => all('.member').find((m) => m.querySelector('b').textContent === %q))).id.slice(7)`, address(n)), &id)
		return id
	}
	shows("summary", "needs the admin token")
	p.Screenshot(name + "-locked")
	require.Equal(t, "0", p.See(`document.querySelectorAll('.member').length`), "without the token")
	use(p, "token")
	p.Type(processes.Token)
	use(p, "use-token")
	p.Until(`document.getElementById('unlock').hidden`)
	shows("summary", "; the cluster tolerates 1 failure")
	p.Screenshot(name + "-well")
	dead := idOf(3)

	c.Kill(3)
	killed := time.Now()
	shows("member-"+dead, "refuse")
	t.Logf("the page shows the cause after %v", time.Since(killed))
	shows("verdict", "Warning")
	shows("summary", "the cluster tolerates no further failure")
	shows("advice", "Start member "+address(3)+" again")
	p.Screenshot(name + "-killed")
	require.Equal(t, "true", p.See(`document.documentElement.scrollWidth <= innerWidth`))

	use(p, "replace-"+dead)
	p.Type(address(4))
	p.Screenshot(name + "-dialog")
	use(p, "confirm")
	c.Start(4)
	shows("said", address(4)+" has taken the place of "+address(3))
	shows("summary", "; the cluster tolerates 1 failure")
	require.Equal(t, "3", p.See(`document.querySelectorAll('.member').length`))
	require.Equal(t, "7", c.Must(t.Context(), http.MethodGet, 4, "visits"))

	use(p, "lead-"+idOf(4))
	shows("summary", "Member "+address(4)+" leads")
	release := holdRefreshes(p)
	use(p, "verify")
	shows("said", "The states of the members are equal.")
	p.TabTo("pause")
	release()
	require.Equal(t, "true", p.See(`document.activeElement.getBoundingClientRect().bottom > 0`), "a late refresh must not scroll the focus away")
	downloads := p.Downloads()
	use(p, "backup")
	shows("said", "The backup is sent")
	var saved []string
	require.Eventually(t, func() bool {
		saved, _ = filepath.Glob(filepath.Join(downloads, "*.backup"))
		return len(saved) == 1
	}, time.Minute, 10*time.Millisecond)
	backup, err := os.ReadFile(saved[0])
	require.NoError(t, err)
	require.Contains(t, string(backup), `{"visits":7}`)

	c.Kill(2)
	c.Kill(4)
	shows("advice", "Writes cannot complete: 1 of 3 voters answer")
	p.Screenshot(name + "-lost")
	c.Kill(1)
	shows("summary", "does not answer:")
}

// holdRefreshes lets the page wait for each status. release fails these requests, and returns when the page has seen that.
func holdRefreshes(p *browser.Page) (release func()) {
	var done bool
	p.Run(`const real = fetch, held = Promise.withResolvers();
		held.promise.catch(() => {});
		window.fetch = (url, options) => options?.method === 'POST' ? real(url, options) : held.promise;
		window.release = () => { window.fetch = real; held.reject(new Error('held')); };
		return true`, &done)
	return func() {
		p.Run(`release(); await new Promise((next) => setTimeout(next)); return true`, &done)
		p.Until(`!document.body.classList.contains('stale')`)
	}
}
