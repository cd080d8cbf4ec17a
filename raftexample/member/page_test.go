package member_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/raftexample/member"
)

// page is the page of a member in Chromium.
type page struct{ *browser.Page }

// page opens the page of a member, and waits until it shows the cluster.
func (c *cluster) page(id uint64, width int) page {
	c.t.Helper()
	p := page{browser.Open(c.t, "http://"+c.members[id].ClientAddr()+"/", browser.Window{Width: width})}
	p.Until("document.querySelectorAll('.member .log').length > 0")
	return p
}

// refreshed waits until the page has refreshed its view of the cluster. The page sends a request
// only after it has shown the previous answer, so refreshed waits for two requests.
func (p page) refreshed() {
	var done bool
	p.Run(`
		const asked = () => performance.getEntriesByType('resource').filter((e) => e.name.endsWith('/cluster')).length;
		const before = asked();
		return until(() => asked() >= before + 2);
	`, &done)
}

// click presses and releases the mouse button on an element. The page refreshes in between.
func (p page) click(id string) {
	p.Mouse(true, id)
	p.refreshed()
	p.Mouse(false, id)
}

func TestPageShowsCluster(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	for i := range 20 {
		c.put(leader, fmt.Sprint("key", i), "v")
	}
	var got struct {
		Summary, Activity string
		Roles             map[string]string
		Logs              []string
		Elections, Axes   []string
	}
	c.page(c.follower(), 0).Run(`
		await until(() => all('.member .small').filter((e) => e.textContent.includes('has everything, 0 in flight, answers within')).length === 2);
		await until(() => $('throughput').querySelectorAll('path').length === 1);
		return {
			summary: $('summary').textContent, activity: $('throughput').getAttribute('aria-label'),
			roles: Object.fromEntries(all('.member').map((m) => [m.id, m.dataset.role])),
			logs: all('.member .log').map((l) => l.getAttribute('aria-label')),
			axes: ['throughput-most', 'throughput-start', 'latencies-most', 'latencies-start'].map((id) => $(id).textContent),
			elections: all('#elections li span').map((e) => e.textContent),
		};
	`, &got)
	require.Contains(t, got.Summary, fmt.Sprintf("Member %d leads in term ", leader))
	require.Len(t, got.Roles, 3)
	require.Equal(t, "leader", got.Roles[fmt.Sprint("member-", leader)])
	require.Len(t, got.Logs, 3)
	require.Regexp(t, `^log from 1 to \d+; committed up to \d+, applied up to \d+$`, got.Logs[0])
	require.NotEmpty(t, got.Elections)
	require.Regexp(t, fmt.Sprintf(`^member %d leads in term \d+$`, leader), got.Elections[0])
	for i, form := range []string{`^[\d,.]+ in a second$`, `^\d+ s ago$`, `^[\d,.]+ ms$`, `^\d+ s ago$`} {
		require.Regexp(t, form, got.Axes[i])
	}
	require.Contains(t, got.Activity, "requests in a second, at most ")
}

func TestPageReadsAndWritesKeys(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	c.leader()
	c.put(1, "other", "x")
	var got []string
	c.page(2, 0).Run(`
		const f = $('kv').elements;
		const act = (what) => { $('answer').textContent = ''; document.querySelector('#kv button[value=' + what + ']').click(); };
		const seen = [];
		const after = async (what, text) => {
			act(what);
			await until(() => $('answer').textContent.includes(text), text);
			seen.push($('answer').textContent.replace(/\d+$/, 'N'));
		};
		f.key.value = '<b>a/b ü';
		f.value.value = 'one <i>';
		await after('write', 'Written');
		f.value.value = '';
		await after('read', 'Read');
		seen.push(f.value.value);
		f.unchanged.checked = true;
		await fetch('/kv/' + encodeURIComponent(f.key.value), {method: 'PUT', body: 'two'});
		await after('write', 'condition does not hold');
		await after('read', 'Read');
		seen.push(f.value.value);
		await after('delete', 'Click again');
		await after('delete', 'Deleted');
		await after('read', 'no such key');
		f.key.value = 'o';
		await after('list', 'keys');
		seen.push(all('#list button').map((b) => b.textContent).join());
		all('#list button')[0].click();
		await until(() => f.value.value === 'x');
		f.key.value = '..';
		await after('read', 'cannot ask');
		return seen;
	`, &got)
	require.Equal(t, []string{
		"Written: revision N", "Read: 7 bytes, revision N", "one <i>",
		"the condition does not hold: the key has revision N", "Read: 3 bytes, revision N", "two",
		"Click again to delete “<b>a/b ü”", "Deleted", "no such key", "1 keys", "other", "browsers cannot ask for this key",
	}, got)
	require.Equal(t, "x", c.get(1, "other"))
}

// The form for new members can also demote a voter to a learner.
func TestPageAddsAndPromotesLearner(t *testing.T) {
	c := newCluster(t, 2, member.Config{})
	leader := c.leader()
	learner := 3 - leader
	var got []string
	c.page(leader, 0).Run(fmt.Sprintf(`
		const f = $('add').elements;
		f.id.value = '%[1]d';
		f.url.value = '%[2]s';
		f.learner.checked = true;
		$('add').requestSubmit();
		const seen = [await until(() => $('said').textContent.includes('done') && $('said').textContent)];
		(await until(() => $('promote-%[1]d') && !$('promote-%[1]d').disabled && $('promote-%[1]d'))).click();
		await until(() => $('lead-%[1]d'));
		return [...seen, await until(() => $('said').textContent.includes('done') && $('said').textContent), String(!!$('promote-%[1]d'))];
	`, learner, c.url(learner)), &got)
	require.Equal(t, []string{fmt.Sprintf("Add member %d: done", learner), fmt.Sprintf("Promote member %d: done", learner), "false"}, got)
}

func TestPageRefreshKeepsClickAndSelection(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	next := 1 + leader%3
	p := c.page(leader, 0)
	p.See(fmt.Sprintf(`getSelection().selectAllChildren(document.querySelector('#member-%d .who .small:last-child'))`, leader))
	require.Equal(t, c.url(leader), p.See(`getSelection()`))
	c.put(leader, "a", "changes what is shown")
	p.refreshed()
	require.Equal(t, c.url(leader), p.See(`getSelection()`))
	remove := fmt.Sprint("remove-", next)
	p.click(remove)
	p.Until(fmt.Sprintf(`document.getElementById('%s').textContent === 'Really remove'`, remove))
	// Without a second click, nothing is removed.
	p.Until(fmt.Sprintf(`document.getElementById('%s').textContent === 'Remove'`, remove))
	p.click(fmt.Sprint("lead-", next))
	p.Until(fmt.Sprintf(`document.getElementById('member-%d').dataset.role === 'leader'`, next))
	p.click(remove)
	p.Until(fmt.Sprintf(`document.getElementById('%s').textContent === 'Really remove'`, remove))
	p.Mouse(true, remove)
	p.Mouse(false, remove)
	p.Until(fmt.Sprintf(`!document.getElementById('member-%d')`, next))
}

func TestPageOnPhoneByKeys(t *testing.T) {
	c := newCluster(t, 3, member.Config{})
	leader := c.leader()
	next := 1 + leader%3
	p := c.page(leader, 360)
	var got struct {
		Wide    int
		Unnamed []string
	}
	p.Run(`
		const named = (e) => e.textContent.trim() || e.getAttribute('aria-label') || e.closest('label');
		return {
			wide: Math.max(...all('main *').map((e) => Math.ceil(e.getBoundingClientRect().right))),
			unnamed: all('button, input, textarea').filter((e) => !named(e) || e.tabIndex < 0).map((e) => e.outerHTML),
		};
	`, &got)
	require.LessOrEqual(t, got.Wide, 360, "the page is not wider than the window")
	require.Empty(t, got.Unnamed)

	passed := p.TabTo("key")
	require.Equal(t, []string{"Skip to keys", "pause"}, passed[:2])
	for id := uint64(1); id <= 3; id++ {
		require.Contains(t, passed, fmt.Sprint("remove-", id))
	}
	require.Equal(t, []string{"id", "url", "learner", "Add"}, passed[len(passed)-4:], "no other controls between the forms")
	p.Type("fruit")
	require.Equal(t, []string{"value", "unchanged", "read"}, p.TabTo("write"))
	for range 3 {
		p.Press("Tab", true)
	}
	require.Equal(t, "value", p.Focused())
	p.Type("apple")
	p.TabTo("write")
	p.Press("Enter", false)
	p.Until(`document.getElementById('answer').textContent.startsWith('Written')`)
	require.Equal(t, "apple", c.get(leader, "fruit"))
	require.Equal(t, "write", p.Focused(), "the focus stays")
	p.TabTo("list")
	p.Press(" ", false)
	p.Until(`document.querySelectorAll('#list button').length === 1`)
	p.TabTo("fruit")
	p.Press("Enter", false)
	p.Until(`document.getElementById('answer').textContent.startsWith('Read: 5 bytes')`)

	// With "Skip to keys", a user reaches the form for keys without tabbing through the members.
	p.Reload()
	p.Until("document.querySelectorAll('.member .log').length === 3")
	p.TabTo("Skip to keys")
	p.Press("Enter", false)
	p.Press("Tab", false)
	require.Equal(t, "key", p.Focused())
	lead := fmt.Sprint("lead-", next)
	for i := 0; i < 60 && p.Focused() != lead; i++ {
		p.Press("Tab", true)
	}
	p.refreshed()
	require.Equal(t, lead, p.Focused(), "the focus survives a refresh")
	p.Press("Enter", false)
	p.Until(fmt.Sprintf(`document.getElementById('member-%d').dataset.role === 'leader'`, next))
	require.Equal(t, next, c.leader())
	said := p.See(`document.getElementById('said').textContent`)
	require.True(t, strings.HasPrefix(said, "Make member"), said)
	p.See(`document.getElementById('pause').click()`)
	require.Equal(t, "true", p.See(`document.getElementById('pause').getAttribute('aria-pressed')`))
}

func TestPageLoadsNothingElse(t *testing.T) {
	c := newCluster(t, 1, member.Config{})
	page := c.must(200, 1, "GET", "/", "")
	require.Contains(t, page.header.Get("Content-Security-Policy"), "default-src 'none'")
	require.NotContains(t, page.body, "http://www")
	for _, path := range []string{"/page/main.js", "/page/page.css", "/page/icon.svg"} {
		require.NotEmpty(t, c.must(200, 1, "GET", path, "").body, path)
	}
	c.must(404, 1, "GET", "/page/none.js", "")
	c.must(405, 1, "POST", "/", "")
}
