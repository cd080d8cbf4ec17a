// Package browser lets tests use web pages in Chromium, with real key presses and clicks.
package browser

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
	"github.com/raft/raft/internal/testing/tier"
)

// pageTimeout is how long a test waits for a page. Other tests may keep the processors busy.
const pageTimeout = 3 * time.Minute

// Window says how a page is shown. Its zero value is a light window of 1280 by 800 pixels.
type Window struct {
	Width, Height int
	Dark          bool
}

// Page is an open page. It speaks the Chrome DevTools Protocol over two pipes, as JSON with a
// zero byte after each message.
type Page struct {
	t       *testing.T
	in      io.Writer
	out     *bufio.Reader
	session string
	last    int
}

// Find returns the path of Chromium, and makes the test a long one. Without Chromium, it is skipped, or fails if $CI is set.
func Find(t *testing.T) string {
	t.Helper()
	tier.Long(t)
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome", "chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	ci.Missing(t, "there is no Chromium on the path; with it, the page is tested as well")
	return ""
}

// errorCollector is a script that collects all errors of a page. It ignores HTTP requests that the
// server refuses, because tests cause such refusals on purpose.
const errorCollector = `window.faults = [];
addEventListener('error', (e) => faults.push(e.message));
addEventListener('unhandledrejection', (e) => faults.push(String(e.reason)));
addEventListener('securitypolicyviolation', (e) => faults.push('blocked ' + e.blockedURI));
for (const kind of ['error', 'warn']) console[kind] = (...words) => faults.push(words.join(' '));`

// Open opens a page and waits until it is loaded. The browser ends with the test.
func Open(t *testing.T, address string, w Window) *Page {
	t.Helper()
	p := start(t)
	p.Resize(w)
	p.call("Page.enable", nil, nil)
	p.call("Page.addScriptToEvaluateOnNewDocument", map[string]any{"source": errorCollector}, nil)
	var opened struct{ ErrorText string }
	p.call("Page.navigate", map[string]any{"url": address}, &opened)
	require.Empty(t, opened.ErrorText, address)
	p.Until("document.readyState === 'complete'")
	return p
}

// Resize shows the page in another window.
func (p *Page) Resize(w Window) {
	p.t.Helper()
	p.call("Emulation.setDeviceMetricsOverride", map[string]any{
		"width": cmp.Or(w.Width, 1280), "height": cmp.Or(w.Height, 800), "deviceScaleFactor": 1, "mobile": false,
	}, nil)
	scheme := "light"
	if w.Dark {
		scheme = "dark"
	}
	p.call("Emulation.setEmulatedMedia", map[string]any{
		"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}},
	}, nil)
}

// start starts Chromium with an empty page.
func start(t *testing.T) *Page {
	t.Helper()
	path := Find(t)
	// t.TempDir would fail the test if the browser still writes to the directory at the end.
	profile, err := os.MkdirTemp("", "raft-page-")
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(profile) })
	commands, in, err := os.Pipe()
	require.NoError(t, err)
	out, answers, err := os.Pipe()
	require.NoError(t, err)
	cmd := exec.CommandContext(t.Context(), path, "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--hide-scrollbars",
		"--user-data-dir="+profile, "--remote-debugging-pipe", "about:blank")
	cmd.ExtraFiles = []*os.File{commands, answers} // file descriptors 3 and 4
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = in.Close()
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = out.Close()
	})
	require.NoError(t, commands.Close())
	require.NoError(t, answers.Close())
	require.NoError(t, out.SetReadDeadline(time.Now().Add(pageTimeout)))
	p := &Page{t: t, in: in, out: bufio.NewReader(out)}
	var target struct{ TargetID string }
	p.call("Target.createTarget", map[string]any{"url": "about:blank"}, &target)
	var attached struct{ SessionID string }
	p.call("Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	p.session = attached.SessionID
	return p
}

// message is a command, its answer, or an event.
type message struct {
	ID        int             `json:"id,omitempty"`
	Method    string          `json:"method,omitempty"`
	Params    map[string]any  `json:"params,omitempty"`
	SessionID string          `json:"sessionId,omitempty"`
	Result    json.RawMessage `json:"result,omitempty"`
	Error     json.RawMessage `json:"error,omitempty"`
}

// call sends a command and waits for its result.
func (p *Page) call(method string, params map[string]any, result any) {
	p.t.Helper()
	require.Empty(p.t, p.try(method, params, result), method)
}

// try is like call, but returns the browser's error.
func (p *Page) try(method string, params map[string]any, result any) (refusal string) {
	p.t.Helper()
	p.last++
	text, err := json.Marshal(message{ID: p.last, Method: method, Params: params, SessionID: p.session})
	require.NoError(p.t, err)
	_, err = p.in.Write(append(text, 0))
	require.NoError(p.t, err)
	for {
		text, err := p.out.ReadBytes(0)
		require.NoError(p.t, err, method)
		var m message
		require.NoError(p.t, json.Unmarshal(text[:len(text)-1], &m))
		if m.ID != p.last {
			continue // this is an event
		}
		if result != nil && m.Error == nil {
			require.NoError(p.t, json.Unmarshal(m.Result, result))
		}
		return string(m.Error)
	}
}

// helpers are JavaScript functions for the code that Page.Run runs.
const helpers = `const $ = (id) => document.getElementById(id);
const all = (selector) => [...document.querySelectorAll(selector)];
const until = async (holds, what) => {
  for (let i = 0; i < 2400; i++) {
    const got = await holds();
    if (got) return got;
    await new Promise((done) => setTimeout(done, 25));
  }
  throw 'never: ' + (what ?? holds);
};
`

// Run runs JavaScript code as the body of an async function, and decodes its result into answer.
// The code may use $(id), all(selector) and until(holds): see helpers. The test fails if the page
// has had an error, even before this call.
func (p *Page) Run(script string, answer any) {
	p.t.Helper()
	var got struct {
		Result           struct{ Value json.RawMessage }
		ExceptionDetails json.RawMessage
	}
	p.call("Runtime.evaluate", map[string]any{
		"expression": "(async () => {" + helpers + script + "\n})()", "awaitPromise": true, "returnByValue": true, "userGesture": true,
	}, &got)
	require.Empty(p.t, string(got.ExceptionDetails))
	require.Empty(p.t, p.See("window.faults"))
	require.NoError(p.t, json.Unmarshal(got.Result.Value, answer), "%s", got.Result.Value)
}

// See returns the value of a JavaScript expression as text.
func (p *Page) See(expression string) string {
	p.t.Helper()
	var got struct{ Result struct{ Value any } }
	p.call("Runtime.evaluate", map[string]any{"expression": "String(" + expression + ")"}, &got)
	return fmt.Sprint(got.Result.Value)
}

// Until waits until a JavaScript expression is true. The browser may refuse to evaluate it while the page navigates.
func (p *Page) Until(expression string) {
	p.t.Helper()
	holds := func() bool {
		var got struct{ Result struct{ Value any } }
		refusal := p.try("Runtime.evaluate", map[string]any{"expression": "String(" + expression + ")"}, &got)
		return refusal == "" && got.Result.Value == "true"
	}
	require.Eventually(p.t, holds, pageTimeout, 20*time.Millisecond, expression)
}

// Reload loads the page again.
func (p *Page) Reload() {
	p.t.Helper()
	p.See("document.documentElement.dataset.old = true")
	p.call("Page.reload", nil, nil)
	p.Until("!document.documentElement.dataset.old && document.readyState === 'complete'")
}

// keys holds the code of each key that Press knows, and the text that the key enters.
var keys = map[string]struct {
	code int
	text string
}{"Tab": {9, ""}, "Enter": {13, "\r"}, " ": {32, " "}, "Escape": {27, ""}}

// Press presses and releases a key, with or without Shift.
func (p *Page) Press(key string, shift bool) {
	p.t.Helper()
	event := map[string]any{"type": "keyDown", "key": key, "code": key, "windowsVirtualKeyCode": keys[key].code}
	if shift {
		event["modifiers"] = 8
	}
	if text := keys[key].text; text != "" {
		event["text"] = text
	}
	p.call("Input.dispatchKeyEvent", event, nil)
	delete(event, "text")
	event["type"] = "keyUp"
	p.call("Input.dispatchKeyEvent", event, nil)
}

// Type enters text into the element with the focus.
func (p *Page) Type(text string) {
	p.t.Helper()
	p.call("Input.insertText", map[string]any{"text": text}, nil)
}

// Mouse presses (down is true) or releases the mouse button over the middle of an element.
func (p *Page) Mouse(down bool, id string) {
	p.t.Helper()
	var at struct{ X, Y float64 }
	p.Run(fmt.Sprintf(`
		$('%s').scrollIntoView({block: 'nearest'});
		const box = $('%[1]s').getBoundingClientRect();
		return {x: box.x + box.width / 2, y: box.y + box.height / 2};
	`, id), &at)
	kind := map[bool]string{true: "mousePressed", false: "mouseReleased"}[down]
	p.call("Input.dispatchMouseEvent", map[string]any{"type": kind, "x": at.X, "y": at.Y, "button": "left", "clickCount": 1}, nil)
}

// Click clicks an element with the mouse.
func (p *Page) Click(id string) {
	p.t.Helper()
	p.Mouse(true, id)
	p.Mouse(false, id)
}

// Downloads makes the browser save its downloads in a new directory, and returns that.
func (p *Page) Downloads() string {
	p.t.Helper()
	dir := p.t.TempDir()
	p.call("Page.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": dir}, nil)
	return dir
}

// Screenshot saves the window as name.png in the directory $PAGE_SCREENSHOTS, if that is set.
func (p *Page) Screenshot(name string) {
	p.t.Helper()
	if dir := os.Getenv("PAGE_SCREENSHOTS"); dir != "" {
		var got struct{ Data []byte }
		p.call("Page.captureScreenshot", nil, &got)
		require.NoError(p.t, os.WriteFile(filepath.Join(dir, name+".png"), got.Data, 0o600))
	}
}

// Focused describes the element with the focus, by its id, name, value or text.
func (p *Page) Focused() string {
	return p.See(`(({activeElement: e}) => e.id || (e.name === 'do' ? e.value : e.name) || e.textContent)(document)`)
}

// TabTo presses Tab until the wanted element has the focus, and returns the elements on the way. Each
// element must be visible, and must show that it has the focus.
func (p *Page) TabTo(wanted string) (passed []string) {
	p.t.Helper()
	for range 60 {
		p.Press("Tab", false)
		if p.See("document.activeElement === document.body") == "true" {
			continue // the focus passes from the end of the page to its beginning
		}
		now := p.Focused()
		require.Equal(p.t, "true", p.See(`(({activeElement: e}) => {
			const box = e.getBoundingClientRect(), style = getComputedStyle(e);
			return box.left >= 0 && box.right <= innerWidth && box.bottom > 0 && box.top < innerHeight && style.outlineStyle !== 'none';
		})(document)`), "the focus on %s must be visible", now)
		if now == wanted {
			return passed
		}
		passed = append(passed, now)
	}
	require.FailNow(p.t, "not reachable with Tab", "to %s; passed %v", wanted, passed)
	return nil
}
