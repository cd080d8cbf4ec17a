// Package applylimit lets the engines of package replica change Config.MaxCommittedSizePerReady of a running
// raft.RawNode. The core's API has no method for that.
package applylimit

// Set changes the limit of a *raft.RawNode. Package raft sets this variable.
var Set func(node any, bytes uint64)
