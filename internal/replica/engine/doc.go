// Package engine decides what the members on a host do. It has no clock of its own, opens no file or socket, and
// starts no goroutine. Engine.Step takes an Input and returns an Output, and package host or a simulator
// does the rest. Equal inputs give equal outputs, if the log, the Runner and the Config also answer alike.
//
// # One write
//
// Member 1 leads members 2 and 3, and all logs end at index 7. A program calls Do on member 1.
//
//  1. Do passes a Call to the group's worker (kernel.Worker), and waits. The worker calls Step with it in Input.Calls.
//  2. Group.begin queues the call, and Group.process takes over. Its step propose tags the command, and package raft
//     makes it entry 8. Then replicate adds two appends to the Output, and store adds a Batch.
//  3. The worker sends the appends, and gives the batch to the log. So the leader syncs while they travel.
//  4. Member 2 gets its append in Input.Frames, and stores entry 8 likewise. Its acknowledgement waits in the batch,
//     until that comes back in Input.Written. If it left earlier, and member 2 lost power, members 2 and 3 could
//     elect a leader without entry 8, although Do has returned.
//  5. Member 1 gets that acknowledgement, and its own batch. Its step resume reports the sync, and package raft
//     commits entry 8. Then apply finds the call by its tag, and adds both to the Output as a Task.
//  6. The worker gives the task to the group's runner (runner.Runner). On another goroutine, that calls Apply and
//     finishes the call, so Do returns. Input.Applied later reports index 8.
//
// On a follower, Do forwards the command, and returns the result of the local Apply. Each proposal is bound to the
// current term. docs/develop/durable-writes.md follows it inside package raft.
//
// If member 3 lacks older entries, which are only on the disk, the Output asks the host to read them (fetches.go).
//
// The table in mode.go says which of this a member may do while it is new, damaged or removed, for example.
// invariants.go says what must hold after each step.
//
// # Parts
//
// An Engine runs many groups. A Group is one raft.RawNode, and the parts that are listed in its
// declaration. Each part owns its fields: only files whose names begin with the name of the part may change
// them. So writes.go cannot change who leads, and leader_balance.go cannot change what is durable. The
// methods of a part see only the node and their arguments. Those of Group connect the parts, and call them in
// the right order. Belonging is a package, which belonging.go ties in.
//
// Apart from groups, an Engine knows other hosts: whether they run and how busy they are (neighbours*.go),
// their directories and versions (remotes.go), and whether their disks are full (room.go).
package engine
