// Package storage stores the durable data of one member: its log and hard state in files of package
// raftlog, and its state machine in a Pebble database. Store implements raft.Storage.
//
// # One write per Ready
//
// Save writes the snapshot, the entries and the hard state of a Ready with one write and one sync.
// After a crash, either all of them are there or none.
//
// # The state machine follows the log
//
// Entries are applied in batches. One write to the database stores all changes that the entries of
// a batch make, the index of the last entry, and the configuration at that index. This write is not
// synced, and the database has no log of its own. So a crash may lose the last batches. The
// database then has an earlier state, and the member applies the entries of these batches again.
// These rules always hold:
//
//   - State, applied index and configuration always belong to the same moment.
//   - The state machine is never ahead of the log, because only durable entries are applied.
//   - Compact removes entries only after their effects are durable.
//   - If the stored commit index is lower than the applied index, the applied index is used
//     instead. So a new commit index needs no write of its own: unless Ready.MustSync is set, it is
//     saved with the next write.
//
// # Snapshots
//
// The state machine on disk also serves as the snapshot: Snapshot returns the metadata of the
// applied state, and View a consistent view of this state to send. Stage stores a received snapshot
// next to the current state. To keep the two apart, each has a number, its generation, which is
// part of all its keys. Save then installs the snapshot: it writes the new generation into the log,
// in the same write that replaces the log, and then deletes the old state. If a crash comes between
// these two steps, Open does the second one. Open also deletes snapshots that were never installed.
//
// # Failures
//
// A failed write, sync or background job is a permanent failure, and so is a wrong checksum. The
// store then returns the first failure from every call, writes nothing more, and closes the channel
// of Failed. Nothing is tried again, because the contents of the disk are unknown after a failed
// sync.
//
// If a write, sync or job of the database has failed, even Close cannot unlock the directory of the
// store. Only the end of the process unlocks it, so exit soon. After other failures, Close unlocks
// the directory.
//
// # What Open checks
//
// Open reads the whole log, which reveals damage (see docs/core/raftlog.md), and compares the log, the
// hard state and the applied index. Pebble checks its tables only when it reads them, so Open does
// not find damage there. Two kinds of files reveal other damage:
//
//   - Every write of the log has a number. After the write is synced, its number is written to
//     another file, the watermark. If the last write in the log has a lower number than the
//     watermark, the log has lost acknowledged data, and Open refuses it. Either the log is
//     damaged, or an older copy has replaced it. The watermark itself is not synced. So after a
//     crash of the machine (not of the process) it may be too low. Then Open can miss damage of the
//     last writes, but it never refuses an undamaged log.
//   - Pebble lists its tables in a file called MANIFEST. A second file has the length and the
//     checksum of the MANIFEST.
//
// # Earlier versions
//
// In versions 1 and 2 of the format, the log was in the database. Open moves it: see
// upgrade.go. After that, earlier versions of this program refuse the directory.
//
// # Files
//
// log.go and save.go store the log and the hard state, state.go the state machine, and codec.go
// encodes its records. upgrade.go and records.go read the data of earlier versions.
package storage
