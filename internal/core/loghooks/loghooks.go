// Package loghooks lets this library read a log that raftlog.Open refuses, read its cache, and free its room. Package raftlog sets the variables.
package loghooks

import "github.com/raft/raft/raftpb"

// LittleRoom is the number of free bytes on a disk below which a log should keep few spare files.
const LittleRoom = 1 << 30

// TrimSpares deletes all but six spare files of a *raftlog.Log. Unlike Shrink, it copies no records.
var TrimSpares func(log any)

// ShareEntries lets the batches of a *raftlog.Log refer to large entries instead of copying them. Call it before
// the first Save. A change of an entry's data before its write has ended then makes the log corrupt.
var ShareEntries func(log any)

// CachedEntries is like Entries of a *raftlog.Group, but gives up unless all of [lo, hi) is in memory.
var CachedEntries func(group any, lo, hi, maxBytes uint64) (_ []*raftpb.Entry, cached bool)

// Doubts says what the lost writes of a log may have done to group 0.
type Doubts struct {
	// Replaced is the highest index whose entry they may have replaced, or 0.
	Replaced uint64
	// End says that they may have added entries after the last one.
	End bool
}

// OpenDamaged takes a raftlog.FS, and returns a read-only *raftlog.Log with the intact writes. A lost entry has the term 0.
// id is that of the log, or 0. It counts only if no file has an intact header.
var OpenDamaged func(dir string, files any, id uint64) (log any, _ Doubts, _ error)
