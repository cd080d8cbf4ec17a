package engine

import "github.com/raft/raft/internal/replica/base"

// GroupStatus has the fields of replica.GroupStatus, which describes them.
type GroupStatus struct {
	Group        uint64
	Stopped      string
	StoppedCause base.Cause
	Status       Status
}
