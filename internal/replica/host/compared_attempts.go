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
	data, _ := disk.ReadFile(k.identity.fs, marks{me: k.identity, group: group}.path(markComparing))
	if err := json.Unmarshal(data, &unixNano); err != nil {
		return 0
	}
	return unixNano
}

func (r *Runner) storeAttempt(unixNano int64) {
	write := func(w io.Writer) error { return json.NewEncoder(w).Encode(unixNano) }
	if err := writeFile(r.marks.me.fs, r.marks.path(markComparing), write); err != nil {
		r.group.Logger().Debug("failed to record on disk that a comparison of the members' states has started", "err", err)
	}
}

func (r *Runner) clearAttempt() {
	if err := r.marks.clear(markComparing); err != nil {
		r.group.Logger().Debug("failed to record on disk that a comparison of the members' states has finished", "err", err)
	}
}
