package compat

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReleaseCalls(t *testing.T) {
	old, next := checkOutForJudges(t)
	got := next.judgeCalls(t)
	served := map[string][]string{}
	for _, name := range old.judgeCalls(t).passedLeaves() {
		top, _, _ := strings.Cut(name, "/")
		served[top] = append(served[top], name)
	}
	require.NotEmpty(t, served, "no test passes on %s", old.version)
	for _, top := range slices.Sorted(maps.Keys(served)) {
		broken := slices.DeleteFunc(slices.Clone(served[top]), func(name string) bool { return got.ends[name] == "pass" })
		t.Logf("%s: %d pass on %s, and %d of them do not on %s", top, len(served[top]), old.version, len(broken), next.version)
		for _, name := range broken[:min(3, len(broken))] {
			t.Errorf("%s passes on %s, but not on %s:\n%s", name, old.version, next.version, cmp.Or(got.excerpt(name), "it has not run"))
		}
	}
}

// judgeCalls runs the present judge of SQL calls. Its tests may fail, but all must run.
func (tr tree) judgeCalls(t *testing.T) run {
	const dir = "raftsql/internal/calljudge"
	tr.install(t, dir, dir+"/*.go")
	got := tr.test(t, dir, full)
	if !got.complete {
		t.Errorf("the judge does not run to its end on %s:\n%s", tr.version, got.failures())
	}
	return got
}
