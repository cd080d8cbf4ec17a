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
// # Overview
//
// Implement [Machine], or [Persistent] for a state in a database, and pass it to [Open] with a [Config]. All calls work on any [Member].
//
//   - [Member.Do] and [Member.Submit] write. Once a command is acknowledged (its caller has the result), it is
//     durable on a majority.
//   - [Member.Read] and [Member.Wait] see all acknowledged commands. [Member.ReadAfter], [Member.ReadStale] and
//     [Member.ReadLocal] give weaker guarantees, and need fewer network round trips. [Member.Commands] streams the
//     applied commands, for example to an index or a cache.
//   - [Member.Leading] is for work that only the leader may do.
//   - [Member.Bootstrap] starts a new cluster, once. Members on loopback addresses do not need it.
//   - [Member.Add], [Member.Replace] and [Member.Remove] change the membership. With Config.Peers, a member
//     that has lost its disk is replaced automatically.
//   - [Member.Backup], [Member.Restore], [Recover] and [RecoverBefore] help after a disaster.
//   - A [Host] runs many groups on one log: see [NewHost] and [Start].
//
// Except on loopback addresses, members need TLS. [github.com/raft/raft/replica/certs.Load] returns a
// value for Config.TLS.
//
// Package [github.com/raft/raft/replica/admin] serves a status page, probes and metrics, from [Member.Status] and
// [Member.Metrics]. Package [github.com/raft/raft/rafttest] tests your state machine under faults. [The manual] covers all of this.
//
// # Commands
//
// A command is stored and sent as bytes. A []byte stays as it is. A type with MarshalBinary
// and UnmarshalBinary, or a protobuf message, uses its own encoding. All other types are
// encoded as JSON, so their fields must be exported.
//
// Do rejects a command that would not decode to the same value. A time.Time is decoded with a fixed offset or as
// UTC, never in the host's local time zone. A type with its own encoding may lose unexported fields.
//
// A member stops with an [ApplyError] if a command uses a field or a protobuf enum value that its type lacks. So use a
// new field only once
// [Member.Version] shows that all members know it, and keep an old field while a log holds commands that use it.
// [The page on commands] has the details.
//
// Results are never encoded. Do returns the value that Apply has returned on this member. So a
// result may even be an error.
//
// # Data
//
// The log and the snapshots are stored under Config.Dir. Config.SnapshotBytes says how often a snapshot is written.
// That happens in the background. The manual says how to [run a member], and how to [add and replace members].
//
// # For storage layers
//
// Package [github.com/raft/raft/replica/layer] has the calls for a storage layer built on this package, such
// as raftsql. Most applications need none of them, and neither [Previewer], [Resumer] nor [ReadStored].
//
// [The manual]: https://github.com/raft/raft/blob/main/docs/README.md
// [The page on commands]: https://github.com/raft/raft/blob/main/docs/program/commands.md
// [run a member]: https://github.com/raft/raft/blob/main/docs/operate/deploy.md
// [add and replace members]: https://github.com/raft/raft/blob/main/docs/operate/members.md
package replica
