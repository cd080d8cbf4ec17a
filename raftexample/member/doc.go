// Package member runs a member of the cluster. It combines the data directory, the state
// machine, the raft loop, the transport to the peers, and the HTTP servers for clients and
// peers. A single member, three members in one process, and the tests all use this code.
//
// beginning.go, record.go and identity.go decide how a member starts, and when it refuses to.
package member
