package simhost

import "github.com/raft/raft/internal/replica/sim/calltable"

// Disk is the part of a state machine's storage that the simulator controls. It outlives the process.
type Disk struct {
	// Fault returns the error with which a call of Restore, Commit or Sync fails, or nil. The field may be nil.
	Fault func(calltable.Call) error
	// Dropped is set from a failed Sync or Commit to the next Restore or power failure. No Sync has an effect meanwhile.
	Dropped bool
	// Taint is 0 unless the state has diverged (divergence.go). Changing it needs MemberOptions.MayDiverge.
	Taint byte
}

func (d *Disk) fault(call calltable.Call) error {
	if d.Fault == nil {
		return nil
	}
	return d.Fault(call)
}

// replace makes a call that begins to replace the state, unless the disk refuses it.
func (m *observedMachine) replace(call calltable.Call, f func() error) error {
	return m.calls.Do(call, func() error {
		if err := m.disk.fault(call); err != nil {
			m.failed = true
			return err
		}
		return f()
	})
}

// write makes a call of Commit or Sync. A fault acts like a failed fsync: the data are readable, but never become durable.
func (m *observedMachine) write(call calltable.Call, f func() error) error {
	return m.calls.Do(call, func() error {
		if err := f(); err != nil {
			return err
		}
		err := m.disk.fault(call)
		if err != nil {
			m.disk.Dropped = true
			m.failed = m.failed || call == calltable.Commit
		}
		return err
	})
}
