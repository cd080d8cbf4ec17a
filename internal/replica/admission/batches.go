package admission

import "time"

// The calls of a batch are answered together. So a long batch ends early if its later commands endanger an earlier one.

// shortBatch is never worth ending early.
const shortBatch = 20 * time.Millisecond

// BatchSize returns how many of the next entries the machine should apply together. left returns the time until the
// deadline of an entry, or 0 if no caller on this member has set one.
func (c Cost) BatchSize(entries int, left func(i int) time.Duration) int {
	fitting := func(d time.Duration) int { return int(min(int64(entries), int64(d/max(1, c.likely())))) }
	least := fitting(max(shortBatch, windowPauses*c.Pause))
	for i := 0; i < entries && entries > least; i++ {
		if d := left(i) - c.Pause; d > 0 {
			entries = max(least, i+1, fitting(d*2/3))
		}
	}
	return entries
}
