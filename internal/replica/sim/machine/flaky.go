package machine

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"

	"github.com/raft/raft/raftlog/memfs"
)

// This file has the fault of a host's small files, such as its identity, its marks and its notes. A full disk seldom
// strikes them, because they need no new space. The host must repeat each failed write, or do without it.

// For N steps, one in X operations on the small files of host M fails. That host need not exist yet.
const eventFlaky = "flaky"

// flakiness is the effect of that event.
type flakiness struct {
	oneIn uint64
	until int
}

var errFlaky = errors.New("simulated fault: a small file cannot be written")

// withFlakyFiles gives some plans that fault. It begins with the run, or with another event, and may last to the end.
func withFlakyFiles(p *machinePlan) *machinePlan {
	rng := rand.New(rand.NewPCG(p.seed, 70))
	if rng.IntN(4) > 0 || len(p.events) == 0 {
		return p
	}
	for host := uint64(1); host <= mostMachineHosts; host++ {
		for range rng.IntN(3) {
			e := machineEvent{what: eventFlaky, member: host, other: pick[uint64](rng, 1, 4, 16)}
			e.at = pick(rng, 0, pick(rng, p.events...).at)
			if e.length = 1 + rng.IntN(300); e.other > 1 {
				e.length = pick(rng, e.length, noTimeout)
			}
			p.events = append(p.events, e)
		}
	}
	slices.SortStableFunc(p.events, func(a, b machineEvent) int { return a.at - b.at })
	return p
}

// endsRepair reports whether err is an I/O error of that fault during a repair. Unlike a lack of space, it may stop the member.
func (m *machineMember) endsRepair(err error) bool {
	return errors.Is(err, errFlaky) && errors.Is(err, syscall.EIO) && m.sim.Damaged()
}

// flake returns the error with which an operation fails because of that fault, or nil.
func (h *machineHost) flake(op memfs.Op) error {
	const salt = 71
	r := h.run
	f := r.flaky[h.id]
	if r.now >= f.until || strings.HasPrefix(op.Name, "log") || strings.HasPrefix(op.Name, "snapshots") {
		return nil
	}
	if op.Kind == memfs.Write && op.Name == "replica.commits" {
		return nil // like the log, that file is open and has its room, and the member cannot go on without it
	}
	if r.plan.noise(h.id, uint64(op.Number), salt)%max(f.oneIn, 1) > 0 {
		return nil
	}
	return fmt.Errorf("%w: %w", errFlaky, []error{syscall.ENOSPC, syscall.EIO}[op.Number%2])
}
