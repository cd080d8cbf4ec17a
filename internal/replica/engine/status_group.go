package engine

// GroupStatus has the fields of replica.GroupStatus, which describes them.
type GroupStatus struct {
	Group   uint64
	Stopped string
	Status  Status
}
