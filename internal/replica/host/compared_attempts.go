package host

import (
	"encoding/json"
	"io"

	"github.com/raft/raft/internal/replica/disk"
)

// markComparing is a file with the time at which a group began a comparison that has no result yet. Unlike
// comparedTimes, it must be durable at once, so each group has its own. A lost or wrong time only adds or skips one
// comparison, so no failure here stops the member.
const markComparing = "comparing"

// storedAttempt returns engine.GroupConfig.Attempted.
func (k *Kernel) storedAttempt(group uint64) (unixNano int64) {
	if k.cfg.VerifyEvery < 0 {
		return 0
	}
	return k.identity.Marks(group).Attempt()
}

// Attempt returns the time in markComparing, or 0.
func (m marks) Attempt() (unixNano int64) {
	data, _ := disk.ReadFile(m.me.fs, m.path(markComparing))
	if err := json.Unmarshal(data, &unixNano); err != nil {
		return 0
	}
	return unixNano
}

// SetAttempt makes markComparing durable.
func (m marks) SetAttempt(unixNano int64) error {
	return writeFile(m.me.fs, m.path(markComparing), func(w io.Writer) error { return json.NewEncoder(w).Encode(unixNano) })
}

func (r *Runner) storeAttempt(unixNano int64) {
	if err := r.marks.SetAttempt(unixNano); err != nil {
		r.group.Logger().Debug("failed to record on disk that a comparison of the members' states has started", "err", err)
	}
}

// clearAttempt records that a comparison has its result.
func (r *Runner) clearAttempt() {
	if err := r.marks.clear(markComparing); err != nil {
		r.group.Logger().Debug("failed to record on disk that a comparison of the members' states has finished", "err", err)
	}
}
