package tier

import "github.com/raft/raft/internal/testing/race"

// Sizes is like Size, for a test that has a medium size in .ci/release.
func Sizes[T any](small, medium, full T) T {
	if current() == release && !race.Enabled {
		return medium
	}
	return Size(small, full)
}
