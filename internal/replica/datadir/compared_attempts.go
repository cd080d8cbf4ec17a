package datadir

import (
	"encoding/json"
	"io"

	"github.com/raft/raft/internal/replica/disk"
)

// MarkComparing is a file with the time at which a group began a comparison that has no result yet. Unlike
// comparedTimes, it must be durable at once, so each group has its own. A lost or wrong time only adds or skips one
// comparison, so no failure here stops the member.
const MarkComparing = "comparing"

// Attempt returns the time in markComparing, or 0.
func (m Marks) Attempt() (unixNano int64) {
	data, _ := disk.ReadFile(m.me.fs, m.Path(MarkComparing))
	if err := json.Unmarshal(data, &unixNano); err != nil {
		return 0
	}
	return unixNano
}

// SetAttempt makes markComparing durable.
func (m Marks) SetAttempt(unixNano int64) error {
	return WriteFile(m.me.fs, m.Path(MarkComparing), func(w io.Writer) error { return json.NewEncoder(w).Encode(unixNano) })
}
