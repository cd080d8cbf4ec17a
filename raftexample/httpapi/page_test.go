package httpapi_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/internal/must"
)

// This JavaScript defines helper functions for the scripts of these tests.
const acting = `const kv = $('kv').elements;
// press clicks a button below the keys, and returns the message that appears.
const press = async (what) => {
  $('answer').textContent = '…';
  document.querySelector('#kv button[value=' + what + ']').click();
  await until(() => $('answer').textContent !== '…');
  return $('answer').textContent;
};
const type = (text) => {
  kv.value.focus();
  kv.value.select();
  document.execCommand('insertText', false, text);
};
`

// onPage opens the page in Chromium, runs the script there, and stores the script's result in
// answer. The parameter user goes before the host in the URL. It is "" or like "name:password@".
func onPage(t *testing.T, store httpapi.Store, opts httpapi.Options, user, script string, answer any) {
	t.Helper()
	if opts.Cluster == nil {
		opts.Cluster = func(context.Context) httpapi.Cluster { return httpapi.Cluster{Members: []httpapi.ClusterMember{}} }
	}
	server := httptest.NewServer(httpapi.New(store, opts))
	t.Cleanup(server.Close)
	browser.Open(t, "http://"+user+server.Listener.Addr().String()+"/", browser.Window{}).Run(acting+script, answer)
}

func TestPageKeepsBinaryValues(t *testing.T) {
	store := newFakeStore("bytes", "\x00\xff\xfe\x01", "lines", "a\r\nb", "text", "ü\n")
	store.result.Index = revision
	var got []string
	onPage(t, store, httpapi.Options{}, "", `
		const said = [];
		for (const key of ['bytes', 'lines']) {
			for (kv.unchanged.checked of [false, true]) {
				kv.key.value = 'text';
				await press('read');
				kv.key.value = key;
				said.push((await press('read')).replace(/.*type a new value.*/, 'true'), kv.value.value, await press('write'));
			}
		}
		kv.key.value = 'text';
		await press('read');
		said.push(kv.value.value, await press('write'));
		kv.key.value = 'none';
		said.push(await press('read'), kv.value.value, await press('write'));
		kv.key.value = 'bytes';
		await press('read');
		type('new');
		said.push(await press('write'));
		kv.unchanged.checked = false;
		kv.key.value = 'emptied';
		await press('read');
		type('x');
		type('');
		said.push(await press('write'));
		return said.map(String);
	`, &got)
	const refused = "there is nothing to write: type a value, and delete it again if it is to be empty"
	require.Equal(t, []string{
		"true", "", refused, "true", "", refused, "true", "", refused, "true", "", refused,
		"ü\n", "Written: revision 7", "no such key", "", refused, "Written: revision 7", "Written: revision 7",
	}, got)
	require.Equal(t, map[string]string{"bytes": "new", "emptied": "", "lines": "a\r\nb", "text": "ü\n"}, store.data)
}

func TestPageWithTokenInURL(t *testing.T) {
	_, file, _ := guarded(t, secret)
	token := must.Do(httpapi.OpenToken(file, slog.New(slog.DiscardHandler)))
	var got string
	onPage(t, newFakeStore("known", "value"), httpapi.Options{Token: token}, url.UserPassword("x", secret).String()+"@", `
		kv.key.value = 'known';
		await press('read');
		return kv.value.value;
	`, &got)
	require.Equal(t, "value", got)
}

func TestPageListsAllKeys(t *testing.T) {
	store := newFakeStore()
	for i := range 250 {
		store.data[fmt.Sprintf("k%03d", i)] = ""
	}
	store.data["other"] = ""
	var got []string
	onPage(t, store, httpapi.Options{}, "", `
		const shown = () => all('#list li').length;
		const said = [];
		kv.key.value = 'k';
		said.push(await press('list'));
		kv.key.value = 'meanwhile another';
		$('more').focus();
		$('more').click();
		await until(() => shown() === 200);
		$('more').click();
		await until(() => shown() === 250);
		await until(() => $('answer').textContent === '250 keys');
		said.push(String($('more').hidden), document.activeElement.textContent);
		kv.key.value = 'o';
		said.push(await press('list'), String(shown()));
		return said;
	`, &got)
	require.Equal(t, []string{"100 keys, and there are more", "true", "k200", "1 keys", "1"}, got)
}

func TestPageFocusAfterChange(t *testing.T) {
	store := newFakeStore()
	// The fake cluster reflects the requests in store.changes. At first, member 1 leads, and member
	// 2 is a learner.
	cluster := func(context.Context) httpapi.Cluster {
		store.mu.Lock()
		defer store.mu.Unlock()
		leader, role := uint64(1), api.RoleLearner
		var members []httpapi.ClusterMember
		for _, c := range store.changes {
			switch c.what {
			case "set":
				role = api.RoleVoter
			case "lead":
				leader = c.id
			case "remove":
				return httpapi.Cluster{Members: []httpapi.ClusterMember{}}
			}
		}
		for id, role := range []api.Role{api.RoleVoter, role} {
			m := httpapi.ClusterMember{Member: api.Member{ID: uint64(id + 1), URL: "http://h:1", Role: role}, Report: &httpapi.Report{Activity: []httpapi.Second{}}}
			m.Report.Status = api.Status{ID: m.ID, Role: "follower", LastIndex: 1}
			if m.ID == leader {
				m.Report.Status.Role = "leader"
			}
			members = append(members, m)
		}
		return httpapi.Cluster{Members: members}
	}
	var got []string
	onPage(t, store, httpapi.Options{Cluster: cluster}, "", `
		const use = (id) => { $(id).focus(); $(id).click(); };
		const focused = async () => { await until(() => document.activeElement.id !== at); return document.activeElement.id; };
		const seen = [];
		let at;
		await until(() => $('promote-2'));
		$('force').checked = true;
		for (at of ['promote-2', 'lead-2']) {
			use(at);
			seen.push(await focused());
		}
		use('remove-2');
		at = 'remove-2';
		use(at);
		seen.push(await focused());
		return seen;
	`, &got)
	require.Equal(t, []string{"member-2", "member-2", "members-heading"}, got)
	require.Equal(t, []change{
		{"set", 2, "http://h:1", false, api.Forced}, {what: "lead", id: 2}, {what: "remove", id: 2},
	}, store.changes, "only the confirmed change is forced, not later ones")
}

// threeVoters returns the state of a cluster with three voters, as member 1 reports it. Member 1
// leads. The given function, unless it is nil, edits the members first.
func threeVoters(change func(members []httpapi.ClusterMember)) func(context.Context) httpapi.Cluster {
	members := make([]httpapi.ClusterMember, 3)
	for i := range members {
		id := uint64(i + 1)
		members[i].Member = api.Member{ID: id, URL: "http://h:1", Role: api.RoleVoter}
		members[i].Report = &httpapi.Report{
			Activity: []httpapi.Second{}, Clients: fmt.Sprintf("http://h%d:2", id),
			Elections: []httpapi.Election{{At: 5000, Leader: 1, Term: 3}, {At: 3500, Term: 2}, {At: 2000, Leader: 2, Term: 2}, {At: 1000}},
			Disk:      httpapi.Disk{Used: 45_600_000, Free: 12_300_000_000, Fsync: 1.25, SlowestFsync: 8},
		}
		members[i].Report.Status = api.Status{ID: id, Role: "follower", Term: 3, LastIndex: 1}
	}
	members[0].Report.Status.Role = "leader"
	if change != nil {
		change(members)
	}
	return func(context.Context) httpapi.Cluster { return httpapi.Cluster{Asked: 1, Members: members} }
}

func silence(members []httpapi.ClusterMember, at ...int) {
	for _, i := range at {
		members[i].Report, members[i].Error = nil, "no answer"
	}
}

func TestPageAdvice(t *testing.T) {
	stages := []struct {
		name            string
		change          func([]httpapi.ClusterMember)
		summary, advice string
	}{
		{"all is well", nil, "Member 1 leads in term 3; the cluster tolerates 1 failure", ""},
		{"one member does not answer", func(m []httpapi.ClusterMember) { silence(m, 2) },
			"Member 3 does not answer; member 1 leads in term 3; the cluster tolerates no further failure", "Start member 3 again."},
		{"no majority", func(m []httpapi.ClusterMember) { silence(m, 1, 2); m[0].Report.Status.Role = "candidate" },
			"No leader; members 2 and 3 do not answer", "Writes cannot complete: 1 of 3 voters answer, and 2 are needed. Start members 2 and 3 again"},
		{"an election", func(m []httpapi.ClusterMember) { m[0].Report.Status.Role = "candidate" },
			"No leader", "Writes cannot complete until a leader is elected."},
		{"a full disk", func(m []httpapi.ClusterMember) { m[1].Report.Disk.Full, m[1].Report.Disk.Free = true, 12_300_000 },
			"Member 2 needs attention; member 1 leads in term 3; the cluster tolerates no further failure", "The disk of member 2 is nearly full (12 MB free), so it refuses to write values."},
		{"two full disks", func(m []httpapi.ClusterMember) { m[0].Report.Disk.Full, m[2].Report.Disk.Full = true, true },
			"Members 1 and 3 need attention; member 1 leads in term 3; writes that add data are refused",
			"All members refuse writes that add data: the disks of members 1 and 3 are nearly full, and the other voters do not form a majority."},
	}
	store := newFakeStore()
	var got [][2]string
	onPage(t, store, httpapi.Options{Cluster: func(ctx context.Context) httpapi.Cluster {
		store.mu.Lock()
		defer store.mu.Unlock()
		return threeVoters(stages[len(store.changes)].change)(ctx) // each change leads to the next stage
	}}, "", fmt.Sprintf(`
		await until(() => all('.member').length === 3);
		const shown = () => [$('summary').textContent, $('advice').textContent];
		const seen = [shown()];
		while (seen.length < %d) {
			await fetch('/members/1/leader', {method: 'POST'});
			await until(() => String(shown()) !== String(seen.at(-1)));
			seen.push(shown());
		}
		return seen;
	`, len(stages)), &got)
	for i, stage := range stages {
		require.Equal(t, stage.summary, got[i][0], stage.name)
		require.Contains(t, got[i][1], stage.advice, stage.name)
		require.Equal(t, stage.advice == "", got[i][1] == "", stage.name)
	}
}

func TestPageNamesOtherMembers(t *testing.T) {
	var got []string
	onPage(t, newFakeStore(), httpapi.Options{Cluster: threeVoters(nil)}, "", `
		await until(() => all('.member').length === 3);
		const ask = window.fetch;
		window.fetch = () => Promise.reject(new TypeError('Failed to fetch'));
		await until(() => all('#advice a').length === 2);
		window.fetch = ask;
		return [$('summary').textContent, ...all('#advice a').map((a) => a.href)];
	`, &got)
	require.Equal(t, []string{"Member 1 does not answer: Failed to fetch", "http://h2:2/", "http://h3:2/"}, got)
}

func TestPageShowsDisksAndElections(t *testing.T) {
	var got []string
	onPage(t, newFakeStore(), httpapi.Options{Cluster: threeVoters(func(m []httpapi.ClusterMember) {
		m[0].Report.Status.LastIndex = 100_000
		m[0].Report.Status.Peers = []api.PeerProgress{{ID: 2, State: "probe"}}
		silence(m, 2)
	})}, "", `
		await until(() => all('.member').length === 3);
		return [...all('#elections span').map((e) => e.textContent), ...all('#member-2 p').map((p) => p.textContent).slice(1),
			$('member-3').dataset.role, $('summary').className, String($('lead-3').disabled)];
	`, &got)
	require.Equal(t, []string{
		"member 1 leads in term 3", "member 2 stopped leading: 1.5 s without a leader", "member 2 leads in term 2",
		"not heard from: how far behind it is, is unknown",
		"46 MB of data, 12 GB free; syncs in 1.3 ms, the slowest in 8.0 ms",
		"no answer", "bad", "true",
	}, got)
}

// JavaScript rounds integers of more than 53 bits. The page must keep all digits of an id.
func TestPageKeepsLargeIDs(t *testing.T) {
	const large = 1<<53 + 1
	store := newFakeStore()
	var got []string
	onPage(t, store, httpapi.Options{Cluster: threeVoters(func(m []httpapi.ClusterMember) {
		m[2].ID, m[2].Report.Status.ID = large, large
	})}, "", `
		await until(() => all('.member').length === 3);
		$('lead-9007199254740993').click();
		await until(() => $('said').textContent.includes('done'));
		return [$('said').textContent];
	`, &got)
	require.Equal(t, []string{"Make member 9007199254740993 the leader: done"}, got)
	require.Equal(t, []change{{what: "lead", id: large}}, store.changes)
}

func TestPageDeletesWithSecondClick(t *testing.T) {
	store := newFakeStore("a", "1", "b", "2")
	var got []string
	onPage(t, store, httpapi.Options{}, "", `
		const said = [];
		kv.key.value = 'a';
		said.push(await press('delete'));
		kv.key.value = 'b';
		said.push(await press('delete'), await press('delete'));
		return said;
	`, &got)
	require.Equal(t, []string{"Click again to delete “a”", "Click again to delete “b”", "Deleted"}, got)
	require.Equal(t, map[string]string{"a": "1"}, store.data)
}
