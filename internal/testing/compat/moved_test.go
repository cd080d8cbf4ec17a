package compat

import "strings"

// moved has the internal packages that tests import, and that lie elsewhere than in the last release.
var moved = []struct{ was, is string }{
	{"internal/confchange", "internal/core/confchange"},
	{"internal/testing/calltable", "internal/replica/sim/calltable"},
	{"internal/testing/testmachine", "internal/replica/sim/testmachine"},
	{"internal/testing/workload", "internal/replica/sim/workload"},
	{"replica/sqlitefile", "internal/replica/sqlitefile"},
}

// pathsOfRelease turns the present paths into those of the last release.
func pathsOfRelease() *strings.Replacer {
	var pairs []string
	for _, m := range moved {
		pairs = append(pairs, m.is, m.was)
	}
	return strings.NewReplacer(pairs...)
}

// pathsOfPresent does the reverse. One package also has another name.
func pathsOfPresent() *strings.Replacer {
	const module = "github.com/raft/raft/"
	pairs := []string{`"` + module + `internal/corehooks"`, `corehooks "` + module + `internal/core/hooks"`}
	for _, m := range moved {
		pairs = append(pairs, m.was, m.is)
	}
	return strings.NewReplacer(pairs...)
}
