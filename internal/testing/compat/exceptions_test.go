package compat

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
)

// exception is a line of exceptions.txt.
type exception struct {
	dir, test string
	// change is the title of an entry in the changelog.
	change string
	// from is a text that becomes to. Without one, the test is left out.
	from, to string
}

func (e exception) isFile() bool { return strings.HasSuffix(e.test, "_test.go") }

func (e exception) isRewording() bool { return !e.isFile() && e.from != "" }

// isWorkload reports whether it names a seed or a kind of workloads. Those vary by chance, so the line never counts as stale.
func (e exception) isWorkload() bool {
	top, _, below := strings.Cut(e.test, "/")
	return below && (top == "TestReport" || slices.ContainsFunc(judges, func(j judge) bool { return j.test == top }))
}

func listed(t *testing.T) (list []exception) {
	last := released.Last().Version
	news, _, found := strings.Cut(read(t, root+"/CHANGELOG.md"), "\n## "+last+" ")
	require.True(t, found, "CHANGELOG.md has no heading for %s", last)
	for line := range strings.SplitSeq(read(t, "exceptions.txt"), "\n") {
		if line != "" && !strings.HasPrefix(line, "#") {
			e, err := parseException(line, news)
			require.NoError(t, err, "exceptions.txt: %s", line)
			list = append(list, e)
		}
	}
	return list
}

// parseException takes the part of the changelog above the last release.
func parseException(line, news string) (exception, error) {
	subject, rest, _ := strings.Cut(line, " | ")
	change, replacement, replaces := strings.Cut(rest, " | ")
	from, to, hasArrow := strings.Cut(replacement, " => ")
	names := strings.Fields(subject)
	switch {
	case len(names) != 2:
		return exception{}, errors.New("a line must begin with a directory and a test")
	case !slices.Contains(judged, names[0]) && reporters[names[0]] == nil:
		return exception{}, fmt.Errorf("the directory must be one of %q, or name some workloads", judged)
	case !strings.Contains(news, "\n* **"+change+".**"):
		return exception{}, fmt.Errorf("since the last release, the changelog has no entry that begins with **%s.**", change)
	case replaces && (!hasArrow || from == ""):
		return exception{}, errors.New("a replacement must have the form OLD => NEW")
	}
	return exception{dir: names[0], test: names[1], change: change, from: from, to: to}, nil
}

// testWith runs the tests of a directory with exceptions. It restores their files afterwards.
func (tr tree) testWith(t *testing.T, dir string, list []exception, flags ...string) run {
	var changes, leftOut []string
	for _, e := range list {
		switch {
		case e.from != "":
			changes = append(changes, e.from, e.to)
		case e.isFile():
			name := tr.path(dir, e.test)
			defer write(t, name, read(t, name))
			require.NoError(t, os.Remove(name))
		default:
			leftOut = append(leftOut, e.test)
		}
	}
	for _, name := range tr.testFiles(t, dir) {
		text := read(t, name)
		if changed := strings.NewReplacer(changes...).Replace(text); changed != text {
			write(t, name, changed)
			defer write(t, name, text)
		}
	}
	return tr.test(t, dir, quick, append(flags, "-skip="+exactly(leftOut...))...)
}

// testFiles returns the files in which an exception replaces its text. Scripts quote errors, too.
func (tr tree) testFiles(t *testing.T, dir string) []string {
	return append(glob(t, tr.path(dir, "*_test.go")), glob(t, tr.path(dir, "testdata", "scripts", "*.txt"))...)
}

// stale returns the exceptions without which their tests neither fail nor hang.
func (tr tree) stale(t *testing.T, dir string, list []exception) (stale []exception) {
	needed := tr.neededRewordings(t, dir, list)
	for i, e := range list {
		if slices.Contains(needed, e) {
			continue
		}
		others := slices.Concat(list[:i], list[i+1:])
		if tr.testWith(t, dir, others, "-timeout=1m", "-run="+exactly(tr.testsOf(t, dir, e)...)).passed {
			stale = append(stale, e)
		}
	}
	return stale
}

// neededRewordings returns the rewordings whose old text is in the tests, and whose test fails without all rewordings.
// A release may have a hundred of them, and compiling the tests for each would take too long.
func (tr tree) neededRewordings(t *testing.T, dir string, list []exception) []exception {
	var source strings.Builder
	for _, name := range tr.testFiles(t, dir) {
		source.WriteString(read(t, name))
	}
	var rewordings, others []exception
	var tests []string
	for _, e := range list {
		if e.isRewording() && strings.Contains(source.String(), e.from) {
			rewordings = append(rewordings, e)
			tests = append(tests, e.test)
		} else {
			others = append(others, e)
		}
	}
	if len(rewordings) == 0 {
		return nil
	}
	without := tr.testWith(t, dir, others, "-timeout=3m", "-run="+exactly(tests...))
	return slices.DeleteFunc(rewordings, func(e exception) bool { return without.ends[e.test] != "fail" })
}

func (tr tree) testsOf(t *testing.T, dir string, e exception) (names []string) {
	if !e.isFile() {
		return []string{e.test}
	}
	for _, match := range testFunction.FindAllStringSubmatch(read(t, tr.path(dir, e.test)), -1) {
		names = append(names, match[1])
	}
	return names
}

var testFunction = regexp.MustCompile(`(?m)^func ((?:Test|Example|Fuzz)\w*)`)

func TestExceptionsAreWellFormed(t *testing.T) {
	listed(t)
	const news = "## Unreleased\n\n* **Ticks are shorter.** A leader is replaced sooner. **Raise `Tick` on slow links.**\n"
	for line, says := range map[string]string{
		"replica | Ticks are shorter":                "must begin with",
		"raftpb TestA | Ticks are shorter":           "the directory",
		"replica TestA":                              "the changelog",
		"replica TestA | Ticks":                      "the changelog",
		"replica TestA | Raise `Tick` on slow links": "the changelog",
		"replica TestA | Ticks are shorter | a > b":  "a replacement",
	} {
		_, err := parseException(line, news)
		assert.ErrorContains(t, err, says, line)
	}
	got, err := parseException("replica TestA | Ticks are shorter | 50 => 20", news)
	require.NoError(t, err)
	assert.Equal(t, exception{dir: "replica", test: "TestA", change: "Ticks are shorter", from: "50", to: "20"}, got)
}

func TestRewordingsMustBeNeeded(t *testing.T) {
	tier.Nightly(t)
	tr := sample(t, `t.Run("b", (*testing.T).Fail); t.Run("c", func(t *testing.T) { t.Log("old") })`)
	needed := []exception{{test: "TestA/b", from: "Fail", to: "Helper"}}
	needless := []exception{
		{test: "TestA/b", from: "missing", to: "new"},
		{test: "TestA/c", from: "old", to: "new"},
	}
	assert.Equal(t, needless, tr.stale(t, "p", slices.Concat(needed, needless)))
}

func TestExceptionsMustBeNeeded(t *testing.T) {
	tier.Nightly(t)
	tr := sample(t, `t.Run("b", (*testing.T).Fail); t.Run("bb", (*testing.T).Gone); t.Run("c", (*testing.T).Helper)`)
	write(t, tr.path("p", "b_test.go"), "package p_test; var _ = gone")
	needed := []exception{{test: "b_test.go"}, {test: "TestA/b"}, {test: "TestA/bb", from: "Gone", to: "Helper"}}
	needless := []exception{{test: "TestA/c"}, {test: "TestMissing"}, {test: "TestA", from: "missing", to: "other"}}
	assert.Equal(t, []string{"TestA", "TestA/bb", "TestA/c"}, tr.testWith(t, "p", needed).with("pass"))
	assert.Equal(t, needless, tr.stale(t, "p", slices.Concat(needed, needless)))
}
