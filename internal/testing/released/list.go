package released

import (
	_ "embed"
	"slices"
	"strings"
)

// list has a line for each release, from the oldest on. The scripts in .ci read it too.
//
//go:embed releases.txt
var list string

// Release is a released version, such as "0.5".
type Release struct {
	Version string
	// Commit has eight digits. The release's sample files are named after it.
	Commit string
}

// All returns the releases, from the oldest on.
func All() (all []Release) {
	for line := range strings.Lines(list) {
		version, commit, _ := strings.Cut(line, " ")
		all = append(all, Release{Version: version, Commit: commit[:8]})
	}
	return all
}

// Since returns a version and all later ones.
func Since(version string) []Release {
	all := All()
	i := slices.IndexFunc(all, func(r Release) bool { return r.Version == version })
	if i < 0 {
		panic("releases.txt has no version " + version)
	}
	return all[i:]
}

// Commit returns the commit of a version.
func Commit(version string) string { return Since(version)[0].Commit }

// Last returns the newest release.
func Last() Release {
	all := All()
	return all[len(all)-1]
}
