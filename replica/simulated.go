package replica

import "github.com/raft/raft/internal/replicasim"

// Simulated adapts a state machine to the simulator of package rafttest. Its result is internal, and may change
// with any version.
//
// Deprecated: To test a state machine, use rafttest.Machine or rafttest.Cluster.
func Simulated[M Machine[C, R], C, R any](create func(dir string) M) (replicasim.Machines, error) {
	return replicasim.New[M, C, R](create)
}
