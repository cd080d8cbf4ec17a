//go:build slow

package program_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/browser"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/trace"
)

// stoppingAtAdd records a run that fails after some faults: a member stops when it is asked to add one.
func stoppingAtAdd(cfg program.Config, episodes string) program.Config {
	start := cfg.Start
	cfg.Record = true
	cfg.Only = episodes + " replaceMember"
	cfg.Start = func(s program.Server) (program.Process, error) {
		p, err := start(s)
		p.Add = func(context.Context, uint64, string) error {
			s.Fail(errors.New("no room"))
			return nil
		}
		return p, err
	}
	return cfg
}

func recordedFailure(t *testing.T, cfg program.Config) *program.Failure {
	t.Helper()
	_, f := firstFailure(t, cfg)
	require.NotNil(t, f.Trace)
	require.NoError(t, f.Trace.Check())
	assert.True(t, slices.IsSortedFunc(f.Trace.Events, func(a, b trace.Event) int { return int(a.At) - int(b.At) }))
	assert.Equal(t, string(f.Rule), f.Trace.Violation.Rule)
	return f
}

func marked(tr *trace.Trace) trace.Event { return tr.Events[tr.Violation.Event] }

// wordsOf counts the kinds, roles and fates of a trace.
func wordsOf(tr *trace.Trace) map[string]int {
	words := map[string]int{}
	for _, e := range tr.Events {
		words[string(e.Kind)]++
		if e.State != nil {
			words[e.State.Role]++
		}
	}
	for _, m := range tr.Messages {
		words[string(m.Fate)]++
		if m.CopyOf != 0 {
			words["copy"]++
		}
	}
	return words
}

// assertRaft checks that a trace of a correct cluster shows one: each term has one leader, and applied entries are equal.
func assertRaft(t *testing.T, tr *trace.Trace) {
	t.Helper()
	leaders, applied := map[uint64]uint64{}, map[uint64]trace.Entry{}
	logs := map[uint64]map[uint64]trace.Entry{}
	for _, id := range tr.Members {
		logs[id] = map[uint64]trace.Entry{}
	}
	for place, e := range tr.Events {
		s := e.State
		if s == nil || !s.Up {
			continue
		}
		for i, entry := range s.Log {
			logs[e.Member][s.LogFrom+uint64(i)] = entry
		}
		if s.Role == "leader" && leaders[s.Term] == 0 {
			leaders[s.Term] = e.Member
		}
		require.True(t, s.Lead == 0 || s.Lead == leaders[s.Term], "event %d: %+v", place, s)
		require.LessOrEqual(t, max(s.Durable, s.Applied, s.Commit), s.Last, "event %d", place)
		for index := s.First; index <= s.Applied; index++ {
			entry, shown := logs[e.Member][index]
			require.True(t, shown, "event %d lacks entry %d", place, index)
			if _, known := applied[index]; !known {
				applied[index] = entry
			}
			require.True(t, applied[index] == entry, "event %d has another entry %d", place, index)
		}
	}
	assert.Greater(t, len(applied), 10)
}

func TestTraceShowsTheRun(t *testing.T) {
	const usual = "start restart crash note phase propose answer deliver write apply " +
		"follower pre-candidate candidate leader delivered dropped"
	for i, tt := range []struct {
		name       string
		cfg        program.Config
		has, lacks string
	}{
		{"own ids", withIDs(callerWith(nil), hashedID), usual + " read", "receive copy"},
		{"no Watch", callerWith(nil, "no Watch"), "start restart crash note phase propose read answer running", "follower deliver"},
		{"RawNode", callerWith(nil, "RawNode"), usual, "receive copy"},
		{"a worker", callerWith(nil, "a worker", "separate acknowledgements", "followers commit"), usual, "receive copy"},
		{"repeated messages", callerWith(nil, "repeats messages"), usual + " copy", "receive"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if i >= 3 {
				tier.Long(t)
			}
			f := recordedFailure(t, stoppingAtAdd(tt.cfg, "crashAll deposeLeader installSnapshot quiet"))
			tr, words := f.Trace, wordsOf(f.Trace)
			for word := range strings.FieldsSeq(tt.has) {
				assert.Positive(t, words[word], word)
			}
			for word := range strings.FieldsSeq(tt.lacks) {
				assert.Zero(t, words[word], word)
			}
			assert.Equal(t, f.Events(), words["note"]+words["phase"])
			assert.Equal(t, fmt.Sprintf("member %d has stopped: no room", marked(tr).Member), marked(tr).Text)
			assert.Len(t, tr.Events, tr.Violation.Event+1)
			assert.LessOrEqual(t, len(tr.Members), 4)
			if words["deliver"] > 0 {
				assertRaft(t, tr)
				assert.Greater(t, words["delivered"], 2*words["dropped"])
			}
		})
	}
}

func TestTraceNeedsRecord(t *testing.T) {
	cfg := stoppingAtAdd(callerWith(nil), "quiet")
	cfg.Record = false
	_, f := firstFailure(t, cfg)
	assert.Nil(t, f.Trace)
}

func TestTraceOfAShortenedRunIsThatOfItsFailure(t *testing.T) {
	tier.LongWithRace(t)
	cfg := stoppingAtAdd(callerWith(nil), "")
	cfg.Only = ""
	cfg, first := firstFailure(t, cfg)
	_, f := program.Shrink(t, cfg, first)
	words := wordsOf(f.Trace)
	assert.Equal(t, 1, words["phase"])
	assert.Equal(t, f.Events()-1, words["note"])
}

func TestTraceShowsWhatARestartHasLost(t *testing.T) {
	cfg := callerWith(nil, "no vote")
	cfg.Record = true
	cfg.Only = "crashAll quiet"
	tr := recordedFailure(t, cfg).Trace
	require.Equal(t, "KeepAcknowledged", tr.Violation.Rule)
	var votes []uint64
	for _, e := range tr.Events {
		if e.Member == marked(tr).Member && e.State != nil && e.State.Term > 1 {
			votes = append(votes, e.State.Vote)
		}
	}
	assert.NotZero(t, votes[len(votes)-2])
	assert.Zero(t, votes[len(votes)-1])
}

func TestTraceOfAHang(t *testing.T) {
	program.Hurry(t)
	var mu sync.Mutex
	tr := recordedFailure(t, program.Config{Record: true, Start: func(program.Server) (program.Process, error) {
		mu.Lock()
		defer mu.Unlock()
		time.Sleep(time.Second)
		return program.Process{}, nil
	}}).Trace
	assert.Regexp(t, "^virtual time \\(testing/synctest\\) cannot advance, because of these goroutines: .*page_test.go", marked(tr).Text)
	assert.Contains(t, tr.Violation.Detail, "Fix: This is a deadlock")
	assert.Equal(t, 2, wordsOf(tr)["start"])
}

func TestTraceOfALongRunIsCut(t *testing.T) {
	const small, large = 100 << 10, 100 << 20
	for name, sizes := range map[string][2]int{"the recording": {small, large}, "the page": {large, small}} {
		t.Run(name, func(t *testing.T) {
			program.LimitPages(t, sizes[0], sizes[1])
			f := recordedFailure(t, stoppingAtAdd(callerWith(nil), "crashAll deposeLeader"))
			var encoded strings.Builder
			require.NoError(t, trace.WriteJSON(&encoded, f.Trace))
			assert.InDelta(t, small, encoded.Len(), small*0.6)
			assert.Regexp(t, `left out the messages, calls and entries before \d+\.\d+s`, f.Trace.Info[0])
			assert.Equal(t, f.Events(), wordsOf(f.Trace)["note"]+3, "the timeline is complete")

			cut := slices.IndexFunc(f.Trace.Events, func(e trace.Event) bool { return e.Text == "all events from here on" })
			early := wordsOf(&trace.Trace{Events: f.Trace.Events[:cut]})
			assert.Positive(t, early["leader"]*early["crash"])
			assert.Zero(t, early["deliver"])
		})
	}
}

func TestTraceSaysIfItsOutlineIsCut(t *testing.T) {
	program.LimitPages(t, 8<<10, 8<<10)
	f := recordedFailure(t, stoppingAtAdd(callerWith(nil), "crashAll quiet"))
	assert.Contains(t, f.Trace.Info[0].Value, "and all events before")
}

const markup = `</script><img src=x onerror=alert(1)>{{script}}<!--`

// withMarkup records a run with markup in all commands and errors, and in one wrong answer. The commands are large and binary.
func withMarkup(cfg program.Config) program.Config {
	key := cfg.Workload.Command
	cfg.Workload.Command = func(r *rand.Rand, number uint64) []byte {
		return fmt.Appendf(key(r, number), "%s%s", strings.ReplaceAll(markup, " ", "/"), strings.Repeat("\xff\x00", 1000))
	}
	cfg.Workload.Question = cfg.Workload.Command
	cfg.Record = true
	cfg.Only = "crashVoter deposeLeader"
	start := cfg.Start
	var starts, reads int
	var mu sync.Mutex
	cfg.Start = func(s program.Server) (program.Process, error) {
		mu.Lock()
		starts++
		isRestart := starts > 3
		mu.Unlock()
		p, err := start(s)
		query := p.Query
		p.Query = func(ctx context.Context, question []byte) ([]byte, error) {
			answer, err := query(ctx, question)
			if err != nil {
				return nil, errors.New(markup)
			}
			mu.Lock()
			defer mu.Unlock()
			if isRestart {
				reads++
			}
			if isRestart && reads == 3 {
				return []byte(markup), nil
			}
			return answer, nil
		}
		return p, err
	}
	return cfg
}

func TestTraceMarksTheWrongAnswer(t *testing.T) {
	tr := recordedFailure(t, withMarkup(callerWith(nil))).Trace
	e := marked(tr)
	assert.Equal(t, trace.Answer, e.Kind)
	assert.Regexp(t, `^#\d+ Query\("k\d+</script>.*\\xff\\x00.*" and \d+B more\) = "</script>.*<!--"$`, e.Text)
	assert.Contains(t, tr.Violation.Detail, fmt.Sprintf("%.3fs member %d: Query(", float64(e.At)/1e6, e.Member))
	for _, e := range tr.Events {
		require.Less(t, len(e.Text), 1000)
	}
}

func openPage(t *testing.T, cfg program.Config, screenshot string) *browser.Page {
	t.Helper()
	browser.Find(t)
	var html strings.Builder
	require.NoError(t, trace.WriteHTML(&html, recordedFailure(t, cfg).Trace))
	name := filepath.Join(t.TempDir(), "page.html")
	require.NoError(t, os.WriteFile(name, []byte(html.String()), 0o600))
	page := browser.Open(t, "file://"+filepath.ToSlash(name), browser.Window{Width: 1500, Height: 900})
	page.Screenshot(screenshot)
	return page
}

func TestPageOfAProgramKeepsMarkupAsText(t *testing.T) {
	var got struct {
		Banner, Row, Details, Entries, Errors, Note string
		Images, Scripts                             int
	}
	openPage(t, withMarkup(callerWith(nil)), "program-markup").Run(`
		const first = {
			banner: $('banner').textContent, row: all('.row.broken[aria-selected=true]')[0].textContent,
			details: $('details').textContent, entries: all('#grid .cell').map((c) => c.title).join(),
		};
		const images = all('img').length;
		all('#details .link').at(-1).click();
		const note = all('.row[aria-selected=true]')[0].className;
		const find = (text) => {
			$('search').value = text;
			$('search').dispatchEvent(new Event('input'));
			return $('rows').textContent;
		};
		const errors = find('fails: </script>');
		return {...first, note, errors, images: images + all('img').length, scripts: all('script').length};
	`, &got)
	assert.Regexp(t, `^Linearizabilityat \d+\.\d+s: member \d gives a response that is not linearizable: #\d+ Query\("k\d+</script>`, got.Banner)
	assert.Contains(t, got.Banner, fmt.Sprintf("= %q", markup))
	assert.Contains(t, got.Row, fmt.Sprintf("= %q", markup))
	assert.Regexp(t, `(?s)not linearizable.*before that.*s member \d (is killed|loses power|shuts down)`, got.Details)
	assert.Contains(t, got.Entries, "B more")
	assert.Contains(t, got.Errors, "fails: "+markup)
	assert.Contains(t, got.Note, "kind-note")
	assert.Zero(t, got.Images)
	assert.Equal(t, 2, got.Scripts)
}

func TestPageOfAProgramWithOwnIDs(t *testing.T) {
	var got struct {
		Heads     []string
		Lost, Way string
	}
	openPage(t, stoppingAtAdd(withIDs(callerWith(nil), hashedID), "installSnapshot"), "program-ids").Run(`
		const heads = all('.head b').map((b) => b.textContent);
		const {messages} = JSON.parse($('trace').textContent);
		location.hash = '#message=' + (messages.findIndex((m) => m.fate === 'dropped') + 1);
		await until(() => all('#details [data-message]').length > 0);
		return {heads, lost: $('details').textContent, way: all('.row .way')[0].textContent};
	`, &got)
	assert.Contains(t, got.Heads, fmt.Sprint(hashedID(program.Server{Members: map[uint64]string{1: "member-1:7000"}}, 1)))
	assert.Contains(t, got.Lost, "dropped: did not arrive")
	assert.Regexp(t, `^\d{4}…→\d{4}…$`, got.Way)
}

func TestPageOfAProgramWithoutWatch(t *testing.T) {
	var got struct {
		Logs, Info string
		Uncovered  float64
	}
	openPage(t, stoppingAtAdd(callerWith(nil, "no Watch"), "crashAll"), "program-unwatched").Run(`
		const uncovered = $('timeline').clientHeight - $('diagram').clientHeight;
		return {logs: $('grid').textContent, info: $('info').textContent, uncovered};
	`, &got)
	assert.Contains(t, got.Logs, "1running")
	assert.NotRegexp(t, "follower|term|commit", got.Logs)
	assert.Contains(t, got.Info, "no member has called Server.Watch")
	assert.LessOrEqual(t, got.Uncovered, 0.0, "the diagram reaches the failure in the last row")
}
