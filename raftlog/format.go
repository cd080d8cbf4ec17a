package raftlog

// This file describes version 1 of the format.
//
// # The directory
//
//	0000000007.log    file 7 of the log; the file with the highest number is written to
//	0000000009.spare  a file that will become part of the log
//	0000000010.new    an unfinished spare file, which Open deletes
//	CREATED           empty; made after the first file, to show that the directory has held a log
//	LOCK              locked while the log is open; holds the id of the process
//
// The first files have 1 MiB, and later ones up to Options.FileSize. A new file is filled with zeros.
// A file that no group needs is renamed and used again.
//
// # A file (frame.go, mark.go)
//
// Numbers of fixed size are little-endian, and varints are those of protobuf. Checksums of 4 bytes
// are CRC-32C.
//
// A place checksum has 8 bytes, and binds 8 bytes of data to their place. It is the CRC-64 (ECMA) of
// the id of the log, the number of the file, an offset (4 bytes), and the data. So old frames in a
// recycled file, frames of other logs, and frames inside an entry never pass as frames of this file.
//
// The first 4,096 bytes of a file hold its header and its mark:
//
//	offset size
//	     0    8  "raftlog\n"
//	     8    4  version of the format
//	    12    4  number of the file
//	    16    8  id of the log, the same in all its files
//	    24    4  number of the oldest file that was needed when this one began
//	    28    4  offset at which the previous file ends
//	    32    4  checksum of the bytes before
//
//	   512    4  size that the file has at least
//	   516    4  flags; bit 0 is set if the next file exists
//	   520    8  place checksum of the 8 bytes before, for offset 512
//
// Frames follow, one for each write, at multiples of 8 bytes:
//
//	offset size
//	     0    4  size of the payload; 0 in the empty frame after the last write
//	     4    4  checksum of the payload
//	     8    8  place checksum of the 8 bytes before, for the offset of the frame
//	    16       payload: records, then 1 to 8 zero bytes
//
// # Records (record.go, entries.go, sums.go)
//
// A record is a byte for its kind, the number of its group, the size of its body, and the body. Both
// numbers are varints. Kinds 9, 11 and 13 have group 0. The bodies are:
//
//	1  entries        term and index of the first entry, count, entries, checksum of the record
//	2  copy           like entries
//	3  hard state     term, vote, commit, incarnation, catch-up; zeros at the end are left out;
//	                  bit 63 of catch-up is the mark of two histories, and bit 63 of commit that of data loss
//	4  install        a raftpb.Snapshot, which replaces the log of the group
//	5  snapshot       a raftpb.Snapshot of the group itself
//	6  compact        term and index of the last entry that is dropped
//	7  configuration  a raftpb.SnapshotMetadata with the configuration after an index
//	8  remove         nothing
//	9  release        number of the oldest file that is needed
//	10 note           data of the group's user
//	11 count          number of a file and of the oldest needed one; then for each group its number,
//	                  and how many records it has in that file before this frame
//	12 lost           number of the damaged file, offset, and the reason as text
//	13 sums           see below
//
// All entries of a record have the same term. An entry is a varint and its data. The lowest two bits
// of the varint are the type of the entry, and the others the size of the data. Type 3 means that the
// data are a whole raftpb.Entry, with fields that this version does not know.
//
// A sums record comes first in its frame, and covers the other records in pieces of 4,096 bytes:
//
//  1. The size of these records (4 bytes).
//  2. For each piece, its checksum (4 bytes), and the offset of the first record that begins in it
//     (2 bytes). The offset is 4,096 if there is none.
//  3. A place checksum. Its data are the checksum of parts 1 and 2, and 4 zeros.
//
// # Reading a log (recover.go)
//
// Take the number of the oldest file from the last release record of the newest file, or from its
// header if there is none. Apply the records of all files from there on, in order. A copy may come
// before the entries around it.
//
// Open writes the last frame again, because a file system may believe that data are on disk although
// their sync failed.
//
// # A torn write and a damaged one
//
// A power failure can leave a part of the last write. Open cuts it off, as it was never acknowledged.
// Damage looks the same at first. But each write begins only when the previous one is durable. So if
// anything valid follows a bad place, that place was durable once, and Open reports damage.
//
// The last write needs something valid after it too, so the log adds an empty frame. A Writer waits up
// to 10 ms with that, because another write often follows. The empty frame is not synced. If a kill
// prevents it, or a power failure loses it, damage to the last write passes for a torn write.
//
// # Missing and shortened files
//
// The log writes a mark before it acknowledges a write that depends on it. That costs one sync for
// each file, and one for a write that enlarges a file. So Open notices these losses:
//
//   - The newest files: the mark of the last remaining file says that there is a next one.
//   - The end of the newest file: it is shorter than its mark says.
//   - The end of an older file: the next header says where it ended.
//   - All files: if CREATED is left, or a spare file other than the first.
//
// A mark with a wrong checksum counts as missing, and Open adds missing marks. If the newest file has
// no mark, Open notices only two kinds of cut. One leaves less than 64 KiB, and not all frames with the
// 16 bytes after them. The other lies in a payload of more than 32 bytes, after the file's first frame.
