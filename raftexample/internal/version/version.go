// Package version says from which version of the code the program was built.
package version

import (
	"cmp"
	"runtime/debug"
)

// revision is set with a linker flag if the build has no .git directory, as in a Docker build.
var revision string

// Build describes the build of a program.
type Build struct {
	// Version is the version of the module, or "(devel)" if it is unknown.
	Version string
	// Revision is the revision of the repository, or "unknown".
	Revision string
	// Go is the version of Go.
	Go string
}

// Read returns the build of this program.
func Read() Build {
	b := Build{Version: "(devel)", Revision: "unknown"}
	if info, ok := debug.ReadBuildInfo(); ok {
		b.Version, b.Go = cmp.Or(info.Main.Version, b.Version), info.GoVersion
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				b.Revision = s.Value
			}
		}
	}
	b.Revision = cmp.Or(revision, b.Revision)
	return b
}
