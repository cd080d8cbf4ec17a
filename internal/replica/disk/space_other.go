//go:build !linux && !darwin && !freebsd

package disk

// Space returns zeros: the disk space is not known on this system.
func Space(string) (free, size int64) { return 0, 0 }
