package wire

import (
	"cmp"
	"fmt"
	"slices"
)

// Each greeting and each answer names the release of its sender. A host refuses one that is older than the
// release before its own. It accepts any newer one, which refuses this host if it must.
const (
	// release is the release that this code belongs to.
	release = "0.15"
	// oldestRelease is the oldest one whose hosts can run together with this one.
	oldestRelease = "0.14"
	// unnamedRelease stands for a greeting that names none. Those of 0.8 to 0.13 cannot be told from it.
	unnamedRelease = "0.14"
)

// features are named in each greeting, because a host of 0.14 turns off each one that is missing.
var features = []string{
	"cluster-id", "applied", "non-voter", "order", "state", "status",
	"report", "converge", "health", "permits", "return", "mend", "hurry", "trips",
}

// TooOldError says that the other end of a connection runs a release before oldestRelease.
type TooOldError struct{ Release string }

// Error returns a text that is right in the status of either end.
func (e *TooOldError) Error() string {
	return fmt.Sprintf("a member of release %s cannot run together with one of release %s: upgrade all members to %s first, "+
		"or stop all members and start all with %[2]s", e.Release, release, oldestRelease)
}

// checkRelease judges the release that a greeting or an answer names.
func checkRelease(named string) error {
	named = cmp.Or(named, unnamedRelease)
	if isOlder(named, oldestRelease) {
		return &TooOldError{Release: fmt.Sprintf("%.20s", named)}
	}
	return nil
}

// isOlder reports whether release a came before release b. Both have a form such as "0.14".
func isOlder(a, b string) bool { return slices.Compare(numbersOf(a), numbersOf(b)) < 0 }

func numbersOf(name string) []int {
	var major, minor int
	_, _ = fmt.Sscanf(name, "%d.%d", &major, &minor) // any other text counts as the oldest release
	return []int{major, minor}
}
