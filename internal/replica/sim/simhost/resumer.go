package simhost

import (
	"context"
	"fmt"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/sim/calltable"
)

// observedResumer makes any state machine on disk a replica.Resumer. The simulator only reports damage, and only
// between two batches. So the state is that of the last Commit, and nothing needs to be rolled back.
type observedResumer struct{ observedDisk }

func (d observedResumer) ResumeDamaged() (uint64, error) {
	m := d.machine
	m.resumed = true
	return m.committed, m.calls.Do(calltable.Resume, func() error { return nil })
}

// ReportFlaw is like replica.Member.ReportFlaw, for a cause that calls for a repair, or for nil. It does not wait.
func (m *Member) ReportFlaw(flawed bool) {
	var cause error
	if flawed {
		cause = fmt.Errorf("%w: a block has a wrong checksum", raft.ErrDataLoss)
	}
	m.runner.ReportFlaw(context.Background(), 0, cause)
}
