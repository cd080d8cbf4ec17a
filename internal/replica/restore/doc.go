// Package restore decides how a state passes through the log, and replaces the state of all members. It is as pure
// as package engine, which drives its four machines:
//   - The Sender, on the member of the caller, sends the leader one piece at a time.
//   - The Hold, on the leader, appends the pieces, and holds commands back meanwhile.
//   - The Yield, beside the Sender, lets commands go on if the pieces stall.
//   - The Assembler, on each member, follows the committed pieces, and has them copied to a snapshot file.
//
// Only the Assembler decides whether a restore takes effect:
//   - It does so at its last piece, if all its pieces are there, in order, with no other entry between them. So each
//     member decides alike, from its log alone. A change of leaders breaks a restore.
//   - Until the last piece, the state is that from before the first one. Snapshots are taken for that index.
//     So no snapshot separates the pieces, and each member has all of them or none.
//   - At the last piece, a member first copies the pieces to a snapshot file. Then its machine restores that,
//     like a snapshot from the leader. So a crash leaves a state that is whole.
package restore
