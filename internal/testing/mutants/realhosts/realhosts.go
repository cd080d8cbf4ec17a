// Package realhosts holds the mutants that break what a real host does with connections, snapshot
// files and its disk. The test in rafttest/internal/clusterfaults must find those that name no Test:
//
//	.ci/long mutants-host
package realhosts

import (
	"slices"

	"github.com/raft/raft/internal/testing/mutants"
)

// All returns these mutants. They are not part of mutants.All, and have no Expected rules.
func All() []mutants.Mutant { return slices.Concat(tableHost, tableFiles, mutants.CallsOfHosts) }

var tableHost = []mutants.Mutant{
	{
		Number: "F1", Name: "received-snapshot-not-synced", File: "internal/replica/snapshot/transfer.go",
		Change: "A received snapshot is not synced. After a power failure, neither it nor the log has the state.",
		Old:    "	if err == nil {\n		err = partial.sync()\n	}\n",
	},
	{
		Number: "F2", Name: "replaced-connection-delivers", File: "internal/replica/transport/listener.go",
		Change: "A replaced connection still delivers. A proposal that counts as lost arrives after all.",
		Old:    "		hangUp(former.conn)\n		<-former.done\n",
	},
	{
		Number: "F3", Name: "restore-without-commit-0", File: "internal/replica/runner/machine.go",
		Change: "Restore is called without Commit(0). After a crash, a half restored state has a valid index.",
		Old:    "return disk.Commit(0) }",
		New:    "return nil }",
	},
	{
		Number: "F4", Name: "age-counts-from-the-answer", File: "replica/replica.go",
		Change: "The age for ReadStale counts from the answer to a read, and not from the question.",
		Old:    "m.fresh.Note(asked)",
		New:    "asked = host.Since(m.opened)\n\tm.fresh.Note(asked)",
	},
	{
		Number: "F5", Name: "saved-snapshot-not-synced", File: "internal/replica/snapshot/dir.go",
		Change: "A member's own snapshot is not synced before the log is compacted.",
		Old:    "	if err := f.Sync(); err != nil {",
		New:    "	if err := error(nil); err != nil {",
	},
	{
		Number: "F6", Name: "snapshot-name-not-synced", File: "internal/replica/snapshot/dir.go",
		Change: "The directory is not synced after a snapshot has got its final name.",
		Old:    "	if err == nil {\n		err = d.fs.SyncDir(d.path)\n	}\n",
	},
	{
		Number: "F7", Name: "failed-sync-of-a-transfer-ignored", File: "internal/replica/snapshot/transfer.go",
		Change: "A received snapshot is installed although its sync has failed.",
		Old:    "		err = partial.sync()\n",
		New:    "		_ = partial.file.Sync()\n",
	},
	{
		Number: "F8", Name: "snapshot-checksum-ignored", File: "internal/replica/snapshot/file.go",
		Change: "The checksums of a snapshot are not compared. Damage to its file reaches the machine.",
		Test:   "TestSnapshotFileDamageIsDetected", // in a transfer, the connection's checksums find the damage first
		Old:    "s.crc != crc {",
		New:    "s.crc != crc && false {",
	},
	{
		Number: "F9", Name: "transfer-without-deadline", File: "internal/replica/snapshot/transfer.go",
		Change: "The receiver of a snapshot waits for ever on a silent connection.",
		Old:    "conn.SetDeadline(time.Now().Add(wire.SilenceTimeout)); err != nil {\n			return got, err",
		New:    "conn.SetDeadline(time.Time{}); err != nil {\n			return got, err",
		Also:   []mutants.Replacement{{File: "internal/replica/transport/dialer.go", Old: "secured = patient{secured}"}},
	},
	{
		Number: "F10", Name: "uninstalled-snapshot-used", File: "internal/replica/snapshot/dir.go",
		Change: "After a restart, a member uses a snapshot that it has received but not installed.",
		Old:    "err == nil && term == info.Term {",
		New:    "err != nil || term == info.Term {",
	},
	{
		Number: "F11", Name: "half-open-connection-kept", File: "internal/replica/transport/pings.go",
		Change: "A sender does not notice that the pings of a connection have stopped.",
		Old:    "conn.SetReadDeadline(time.Now().Add(wire.SilenceTimeout))",
		New:    "conn.SetReadDeadline(time.Time{})",
	},
	{
		Number: "F12", Name: "greeting-without-timeout", File: "internal/replica/transport/dialer.go",
		Change: "A host waits for ever for the answer to its greeting.",
		Old:    "context.WithTimeout(ctx, wire.GreetTimeout)",
		New:    "context.WithCancel(ctx)",
	},
	{
		Number: "F13", Name: "identity-not-synced", File: "internal/replica/datadir/identity.go",
		Change: "The identity file is renamed without a sync.",
		Old:    "errors.Join(err, f.Sync(), f.Close())",
		New:    "errors.Join(err, f.Close())",
	},
	{
		Number: "F14", Name: "identity-name-not-synced", File: "internal/replica/datadir/identity.go",
		Change: "The directory is not synced after the identity file was replaced.",
		Old:    "	return i.fs.SyncDir(filepath.Dir(i.path))\n",
		New:    "	return nil\n",
	},
	{
		Number: "F15", Name: "machine-not-synced", File: "internal/replica/runner/syncs.go",
		Change: "The log is compacted although the Sync of a Persistent machine has failed.",
		Old:    `return r.noteFailedWrite(call("Sync", r.disk.Sync))`,
		New:    "_ = r.disk.Sync()\n\treturn nil",
	},
	{
		Number: "F16", Name: "failed-write-counts-as-durable", File: "internal/replica/kernel/output.go",
		Change: "The engine takes a batch for durable although the log has failed.",
		Old:    "	if err != nil {\n		if !w.refused.Take(b, err) {",
		New:    "	if err != nil && w.kernel.log.Err() == nil {\n		if !w.refused.Take(b, err) {",
	},
	{
		Number: "F17", Name: "recover-drops-uncommitted", File: "internal/replica/offline/recover.go",
		Change: "Recover keeps only the commands that the member knew to be committed. Answered ones are lost.",
		Old:    "	result := &Recovery{",
		New:    "	last = min(last, hs.Commit)\n	result := &Recovery{",
	},
	{
		Number: "F18", Name: "log-file-name-not-synced", File: "raftlog/room.go",
		Change: "The directory is not synced after a new file of the log has got its name.",
		Old:    "	if err := passingDirSync(l.opts.FS.SyncDir(l.dir)); err != nil {\n		return nil, err",
		New:    "	if err := error(nil); err != nil {\n		return nil, err",
	},
	{
		Number: "F19", Name: "cached-frame-not-written-again", File: "raftlog/recover.go",
		Change: "After a failed sync and a restart, the log relies on a frame that is only in the cache.",
		Old:    "	if last > 0 {\n",
		New:    "	if last < 0 {\n",
	},
	{
		Number: "F20", Name: "log-header-not-synced", File: "raftlog/room.go",
		Change: "A new file of the log gets its name before its header is durable.",
		Old:    "return m, f.Sync()",
		New:    "return m, nil",
	},
	{
		Number: "F21", Name: "failed-read-counts-as-fresh", File: "replica/replica.go",
		Change: "A read that fails makes the state count as new for ReadStale.",
		Old:    "	asked := host.Since(m.opened)\n",
		New:    "	asked := host.Since(m.opened)\n	m.fresh.Note(asked)\n",
	},
	{
		Number: "F22", Name: "failed-identity-write-ignored", File: "internal/replica/datadir/identity.go",
		Change: "A member goes on although its identity file could not be written.",
		Old:    "		err = i.write(data)",
		New:    "		_ = i.write(data)",
	},
	{
		Number: "F23", Name: "checksum-of-data-ignored", File: "internal/sys/checked/checked.go",
		Change: "The data of a block are not checked. A flipped bit changes a command.",
		Old:    "Sum(block[headSize:]) != binary.LittleEndian.Uint32(block[4:])",
		New:    "false",
	},
	{
		Number: "F24", Name: "checksum-of-heads-ignored", File: "internal/sys/checked/checked.go",
		Change: "The place of a block is not checked. A repeated proposal is applied twice.",
		Old:    "r.heads != binary.LittleEndian.Uint32(head[8:])",
		New:    "false",
	},
	{
		Number: "F25", Name: "checksum-of-greeting-ignored", File: "internal/replica/wire/greeting_bytes.go",
		Change: "A greeting is not checked. A flipped bit makes a sound member look like another one, or turns the checks off.",
		Old:    "string(data[end:]) != endAfter(data[:end]) || ",
	},
	{
		Number: "F26", Name: "checksums-not-offered", File: "internal/replica/transport/listener.go",
		Change: "A host accepts connections without checksums.",
		Old:    "	answer.Checked = !secured || !g.TLS",
		New:    "	answer.Checked = false && secured",
	},
}
