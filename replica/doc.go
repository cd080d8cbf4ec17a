// Package replica runs a state machine on several hosts. Each host has a copy of the state. The
// state machine is available as long as a majority of the hosts works.
//
//	type Add struct {
//		Key string
//		By  int
//	}
//	type Counters map[string]int
//
//	func (c Counters) Apply(a Add) int { c[a.Key] += a.By; return c[a.Key] }
//	func (c Counters) Snapshot() (func(io.Writer) error, error) { ... }
//	func (c Counters) Restore(r io.Reader) error { ... }
//
//	cfg := replica.Config{Dir: "data-1", Address: peers[0], Peers: peers}
//	member, err := replica.Open(ctx, cfg, Counters{})
//	visits, err := member.Do(ctx, Add{"visits", 1})
//	err = member.Read(ctx, func(c Counters) { n = len(c) })
//
// Do and Read work on any member. When Do returns a result, the command is on the disks of a
// majority. For work that only the leader may do, see Member.Leading.
//
// # Commands
//
// A command is stored and sent as bytes. A []byte stays as it is. A type with MarshalBinary
// and UnmarshalBinary, or a protobuf message, uses its own encoding. All other types are
// encoded as JSON, so their fields must be exported.
//
// Do refuses a command that would change on the way, or that could not be decoded. A time arrives
// in a fixed zone or in UTC, never in the zone of the host.
//
// A member stops with an ApplyError if a command uses a field that its type lacks. So use a new
// field only when all members have it, and keep an old field while a log holds commands that use
// it. docs/program/commands.md has the details.
//
// Results are never encoded. Do returns the value that Apply has returned on this member. So a
// result may even be an error.
//
// # Data
//
// The log and the snapshots are below Config.Dir. Config.SnapshotBytes says how often a snapshot
// is written. That happens in the background. docs/operate/deploy.md says how to run a member,
// and docs/operate/members.md how to found a cluster, and how to add and replace members.
package replica
