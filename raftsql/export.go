package raftsql

import "github.com/raft/raft/raftsql/internal/export"

// Export writes the database of a member that does not run to a new SQLite file. dir is its Config.Dir. Export changes
// nothing there, and opens no connection. So the member may have been killed, and its disk may be full or read-only.
// It cannot start until Export has read it.
//
// The file has each transaction that this member has answered or applied, and only committed ones. It lacks those whose
// commit the member had not heard of. There are two exceptions, and neither concerns a lone voter:
//   - The member notes its commits in a file that it does not sync. After a power failure, or a return to version 0.5, the
//     transactions that were committed after its last write to the log may be missing.
//   - Without that note, as up to version 0.5, Export takes the whole log, like replica.Recover. The last transactions may
//     then be uncommitted.
//
// The file is durable, only its owner can read it, and [DB.Restore] takes it like a backup. A failure leaves no file.
// The error matches:
//   - raftlog.ErrLocked if the member runs;
//   - replica.ErrConfig if dir is not that of a member of raftsql, or the file would lie in it;
//   - fs.ErrExist if the file exists;
//   - replica.ErrFull if the file does not fit;
//   - raft.ErrDataLoss if damage may have changed the result. The command "raftsql export --salvage" goes past that.
//     Log entries and snapshots that the database already includes are not needed, nor is identity.json.
//
// A directory of version 0.4 is refused if its log holds calls that the member has not run yet.
func Export(dir, file string) error { return export.Run(dir, file, export.Options{}) }
