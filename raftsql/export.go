package raftsql

import "github.com/raft/raft/raftsql/internal/export"

// Export writes the database of a stopped member to a new SQLite file. dir is the member's data directory (Config.Dir).
// Export does not modify dir or use the network, so it works even if the member was killed, or its disk is full or
// read-only. The member cannot start while Export is reading dir.
//
// The file contains every transaction that this member acknowledged or applied, and only committed transactions. It lacks
// those that the member did not yet know to be committed. There are two exceptions, neither of which affects a cluster
// with a single voter:
//   - The member records its commit index in a file that it does not sync. After a power failure, or a downgrade to
//     version 0.5, transactions that were committed after the member's last write to the log may be missing.
//   - If that record is absent, as in version 0.5 and older, Export replays the whole log, like replica.Recover. The last
//     transactions in the file may then be uncommitted.
//
// The file is synced to disk, is readable only by its owner, and can be passed to [DB.Restore] like a backup. On failure,
// no file is left behind, and the error matches:
//   - raftlog.ErrLocked if the member is running;
//   - replica.ErrConfig if dir is not the data directory of a raftsql member, or the file would be inside it;
//   - fs.ErrExist if the file exists;
//   - replica.ErrFull if there is not enough disk space for the file;
//   - raft.ErrDataLoss if corruption may have affected the result. The command "raftsql export --salvage" exports despite
//     corruption. Export does not need identity.json, or log entries and snapshots that the database already includes.
//
// A data directory from version 0.4 is rejected if its log holds commands that the member has not applied yet.
func Export(dir, file string) error { return export.Run(dir, file, export.Options{}) }
