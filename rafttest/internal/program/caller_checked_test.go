package program_test

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// checkedFiles is the storage of a caller with the quirk "checked files". It detects corruption as the manual says. It
// keeps a MemoryStorage in a log, a HardState, and two snapshots. The log reaches back to the older snapshot.
type checkedFiles struct {
	*raft.MemoryStorage
	caller *caller
	log    raftlog.File
	end    int64
	// version counts the writes of the HardState.
	version uint32
}

// A record has its length, a number, and a checksum of both and of the message that follows. In the log, the number
// is the size up to which the file was synced. For a HardState, it is the version.
const recordHeader = 12

func record(number uint32, m proto.Message) []byte {
	data, _ := proto.Marshal(m)
	b := binary.BigEndian.AppendUint32(nil, uint32(recordHeader+len(data)))
	b = binary.BigEndian.AppendUint32(b, number)
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(slices.Concat(b, data)))
	return append(b, data...)
}

// parse returns the size 0 if b does not begin with a valid record.
func (o *checkedFiles) parse(what string, b []byte, m proto.Message) (size int, number uint32) {
	if len(b) < recordHeader {
		return 0, 0
	}
	size = int(binary.BigEndian.Uint32(b))
	if size < recordHeader || size > len(b) {
		return 0, 0
	}
	isIntact := crc32.ChecksumIEEE(slices.Concat(b[:8], b[recordHeader:size])) == binary.BigEndian.Uint32(b[8:])
	if !isIntact && !o.caller.has("no checksum on the "+what) || proto.Unmarshal(b[recordHeader:size], m) != nil {
		return 0, 0
	}
	return size, binary.BigEndian.Uint32(b[4:])
}

func (o *checkedFiles) path(name string) string { return filepath.Join(o.caller.Dir, name) }

// list returns the names with a prefix, the newest first.
func (o *checkedFiles) list(prefix string) []string {
	names, _ := o.caller.FS.List(o.caller.Dir)
	slices.Reverse(names)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasPrefix(name, prefix) })
}

func (o *checkedFiles) read(name string) []byte {
	f, err := o.caller.FS.Open(o.path(name), false)
	if err != nil {
		return nil
	}
	defer f.Close()
	size, _ := f.Size()
	b := make([]byte, size)
	_, _ = f.ReadAt(b, 0)
	return b
}

func (o *checkedFiles) writeInPlace(name string, b []byte, offset int64) error {
	f, err := o.caller.FS.Open(o.path(name), true)
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(b, offset); err != nil {
		return err
	}
	return errors.Join(f.Sync(), o.caller.FS.SyncDir(o.caller.Dir))
}

func (o *checkedFiles) replace(name string, b []byte) error {
	disk := o.caller.FS
	if err := disk.Remove(o.path("next")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := o.writeInPlace("next", b, 0); err != nil {
		return err
	}
	return errors.Join(disk.Rename(o.path("next"), o.path(name)), disk.SyncDir(o.caller.Dir))
}

// keepTwo removes the older files with a prefix.
func (o *checkedFiles) keepTwo(prefix string) (err error) {
	for i, name := range o.list(prefix) {
		if i >= 2 {
			err = errors.Join(err, o.caller.FS.Remove(o.path(name)))
		}
	}
	return err
}

func openCheckedFiles(c *caller) (*checkedFiles, error) {
	o := &checkedFiles{MemoryStorage: raft.NewMemoryStorage(), caller: c}
	if err := o.readID(); err != nil {
		return nil, err
	}
	entries, logErr := o.readLog()
	hs, stateErr := o.readState()
	snapshot, snapshotErr := o.readSnapshot()
	if err := cmp.Or(logErr, stateErr, snapshotErr); err != nil {
		return nil, err
	}
	base, meta := entries[0], snapshot.GetMetadata()
	if meta.GetIndex() < base.Index {
		return nil, fmt.Errorf("the log begins after %d, but no intact snapshot reaches so far", base.Index)
	}
	hs.Commit = max(hs.Commit, meta.GetIndex())
	hs.Term = max(hs.Term, meta.GetTerm())
	var err error
	switch i := int(meta.GetIndex() - base.Index); {
	case i >= len(entries) || entries[i].Term != meta.GetTerm(): // a crash has interrupted the save of a snapshot
		err = o.Save(snapshot, nil, hs)
	case i == 0:
		err = o.Save(snapshot, entries[1:], hs)
	default:
		start := &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: base.Index, Term: base.Term}}
		if err = o.Save(start, entries[1:], hs); err == nil {
			_, err = o.CreateSnapshot(meta.Index, meta.ConfState, snapshot.Data)
		}
	}
	if err != nil {
		return nil, err
	}
	return o, errors.Join(o.rewriteLog(), o.writeState(hs))
}

// readID may take the member's id from a file that is written only at the first start.
func (o *checkedFiles) readID() error {
	c, peer := o.caller, &raftpb.Entry{Index: o.caller.ID}
	if !c.has("an id file") {
		return nil
	}
	if size, _ := o.parse("id", o.read("id"), peer); size > 0 {
		c.ID = peer.Index
		return o.writeInPlace("id", o.read("id"), 0)
	}
	if len(o.list("log")) > 0 {
		return errors.New("the id is corrupt")
	}
	return o.writeInPlace("id", record(0, peer), 0)
}

// readLog begins with an entry that has only the index and term before the log.
func (o *checkedFiles) readLog() ([]*raftpb.Entry, error) {
	b, entries, end := o.read("log"), []*raftpb.Entry{}, 0
	for {
		e := &raftpb.Entry{}
		size, _ := o.parse("log", b[end:], e)
		if size == 0 {
			break
		}
		entries = append(slices.DeleteFunc(entries, func(old *raftpb.Entry) bool { return old.Index >= e.Index }), e)
		end += size
	}
	next := end + 1
	if o.caller.has("trusts the length of a bad record") && len(b) >= end+recordHeader {
		next = end + int(binary.BigEndian.Uint32(b[end:]))
	}
	for ; next < len(b) && !o.caller.has("cuts the log at the first bad record"); next++ {
		size, synced := o.parse("log", b[next:], &raftpb.Entry{})
		if size > 0 && int(synced) > end && !o.caller.has("no checksum on the log") {
			return nil, fmt.Errorf("the log is corrupt at offset %d", end)
		}
		if size == 0 && o.caller.has("trusts the length of a bad record") {
			break
		}
	}
	if len(entries) == 0 {
		return []*raftpb.Entry{{}}, nil
	}
	return entries, nil
}

// readState takes the newest valid version.
func (o *checkedFiles) readState() (*raftpb.HardState, error) {
	newest := &raftpb.HardState{}
	mayTear := o.caller.has("two slots") || o.caller.has("two state files") || o.caller.has("numbered state files")
	for _, name := range o.list("state") {
		for slot := range slices.Chunk(o.read(name), 512) {
			hs := &raftpb.HardState{}
			size, version := o.parse("state", slot, hs)
			if size == 0 && !mayTear && slices.Max(slot) > 0 && !o.caller.has("takes a bad state for none") {
				return nil, errors.New("the HardState is corrupt")
			}
			if size > 0 && version >= o.version {
				newest, o.version = hs, version
			}
		}
	}
	return newest, nil
}

func (o *checkedFiles) writeState(hs *raftpb.HardState) error {
	o.version++
	b := record(o.version, hs)
	switch c := o.caller; {
	case c.has("one slot"):
		return o.writeInPlace("state", b, 0)
	case c.has("two slots"):
		return o.writeInPlace("state", b, int64(o.version%2*512))
	case c.has("two state files"):
		return o.writeInPlace([]string{"state-even", "state-odd"}[o.version%2], b, 0)
	case c.has("numbered state files"):
		return errors.Join(o.writeInPlace(fmt.Sprintf("state-%08d", o.version), b, 0), o.keepTwo("state"))
	}
	return o.replace("state", b)
}

// readSnapshot falls back to the older one. It returns nil if none is valid.
func (o *checkedFiles) readSnapshot() (*raftpb.Snapshot, error) {
	for _, name := range o.list("snapshot") {
		b, snapshot := o.read(name), &raftpb.Snapshot{}
		if size, _ := o.parse("snapshot", b, snapshot); size > 0 {
			return snapshot, o.writeInPlace(name, b, 0)
		}
		if err := o.caller.FS.Rename(o.path(name), o.path("broken-"+name)); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

func (o *checkedFiles) writeSnapshot(snapshot *raftpb.Snapshot) error {
	name := fmt.Sprintf("%08d", snapshot.Metadata.Index)
	write := o.replace
	if o.caller.has("renames no snapshot") {
		write = func(name string, b []byte) error { return o.writeInPlace(name, b, 0) }
	}
	if o.caller.has("sends from a second file") {
		if err := errors.Join(write("export-"+name, record(0, snapshot)), o.keepTwo("export")); err != nil {
			return err
		}
	}
	return errors.Join(write("snapshot-"+name, record(0, snapshot)), o.keepTwo("snapshot"))
}

// Snapshot may read a file that no start reads.
func (o *checkedFiles) Snapshot() (*raftpb.Snapshot, error) {
	snapshot, err := o.MemoryStorage.Snapshot()
	if err != nil || o.caller.node == nil || !o.caller.has("sends from a second file") {
		return snapshot, err
	}
	exported := &raftpb.Snapshot{}
	if size, _ := o.parse("export", o.read(fmt.Sprintf("export-%08d", snapshot.Metadata.Index)), exported); size == 0 {
		err = errors.New("the exported snapshot is corrupt")
		o.caller.Fail(err)
	}
	return exported, err
}

func (o *checkedFiles) rewriteLog() error {
	first, _ := o.FirstIndex()
	last, _ := o.LastIndex()
	term, _ := o.Term(first - 1)
	entries, _ := o.Entries(first, last+1, raft.NoLimit) // there may be none
	b := record(0, &raftpb.Entry{Index: first - 1, Term: term})
	for _, e := range entries {
		b = append(b, record(0, e)...)
	}
	if err := o.replace("log", b); err != nil {
		return err
	}
	f, err := o.caller.FS.Open(o.path("log"), false)
	o.log, o.end = f, int64(len(b))
	return err
}

// appendEntries gives each entry its own write, so a power failure may leave a later one without an earlier one.
func (o *checkedFiles) appendEntries(entries []*raftpb.Entry) error {
	synced := uint32(o.end)
	for _, e := range entries {
		b := record(synced, e)
		if _, err := o.log.WriteAt(b, o.end); err != nil {
			return err
		}
		o.end += int64(len(b))
	}
	return o.log.Sync()
}

func (o *checkedFiles) save(rd raft.Ready) error {
	old, _, _ := o.InitialState()
	err := o.Save(rd.Snapshot, rd.Entries, rd.HardState)
	switch {
	case err != nil:
	case rd.Snapshot != nil:
		if err = o.writeSnapshot(rd.Snapshot); err == nil {
			err = o.rewriteLog()
		}
	case len(rd.Entries) > 0:
		err = o.appendEntries(rd.Entries)
	}
	hs, _, _ := o.InitialState()
	isNew := hs.GetTerm() != old.GetTerm() || hs.GetVote() != old.GetVote() || hs.GetIncarnation() != old.GetIncarnation()
	changesConf := slices.ContainsFunc(rd.CommittedEntries, func(e *raftpb.Entry) bool { return e.Type != raftpb.EntryNormal })
	mayWait := !isNew && !changesConf && hs.GetCatchUp() == old.GetCatchUp() && (len(rd.Entries) > 0 || !rd.MustSync)
	if err != nil || rd.HardState == nil || mayWait && o.caller.has("stores its commit index rarely") {
		return err
	}
	return o.writeState(hs)
}

func (o *checkedFiles) compact(index uint64, conf *raftpb.ConfState, data []byte) error {
	older, _ := o.MemoryStorage.Snapshot() // there may be none
	snapshot, err := o.CreateSnapshot(index, conf, data)
	if err == nil {
		err = o.writeSnapshot(snapshot)
	}
	if first, _ := o.FirstIndex(); err == nil && older.GetMetadata().GetIndex() >= first {
		err = o.Compact(older.Metadata.Index)
	}
	if err != nil {
		return err
	}
	return o.rewriteLog()
}
