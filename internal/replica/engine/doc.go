// Package engine decides what the members on a host do. It reads no clock, opens no file or socket, and
// starts no goroutine. Engine.Step takes an Input and returns an Output, and package host or a simulator
// does the rest. Equal inputs give equal outputs.
//
// An Engine runs many groups. A Group is one raft.RawNode, and the parts that are listed in its
// declaration. Each part owns its fields: only files whose names begin with the name of the part may change
// them. So writes.go cannot change who leads, and leader_balance.go cannot change what is durable. The
// methods of a part see only the node and their arguments. Those of Group connect the parts, and call them in
// the right order. Belonging is a package, which belonging.go ties in.
//
// Apart from groups, an Engine knows other hosts: whether they run and how busy they are (neighbours.go),
// their directories and versions (remotes.go), and whether their disks are full (room.go).
package engine
