package program_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// ownFiles is the storage of a caller with the quirk "own files". It keeps a MemoryStorage in three files: "log",
// "snapshot" and "state". Only the log grows; the others are replaced by a rename.
type ownFiles struct {
	*raft.MemoryStorage
	caller *caller
	log    raftlog.File
	end    int64
}

func openOwnFiles(c *caller) (*ownFiles, error) {
	o := &ownFiles{MemoryStorage: raft.NewMemoryStorage(), caller: c}
	snapshots, _ := o.read("snapshot", func() proto.Message { return &raftpb.Snapshot{} })
	states, _ := o.read("state", func() proto.Message { return &raftpb.HardState{} })
	records, isTorn := o.read("log", func() proto.Message { return &raftpb.Entry{} })
	if isTorn && c.has("refuses a torn log") {
		return nil, errors.New("the log is torn")
	}
	var entries []*raftpb.Entry
	for _, record := range records {
		e := record.(*raftpb.Entry)
		entries = append(slices.DeleteFunc(entries, func(old *raftpb.Entry) bool { return old.Index >= e.Index }), e)
	}
	hs, base := &raftpb.HardState{}, &raftpb.SnapshotMetadata{}
	for _, state := range states {
		hs = state.(*raftpb.HardState)
	}
	for _, snapshot := range snapshots {
		base = snapshot.(*raftpb.Snapshot).Metadata
		c.Fail(o.ApplySnapshot(o.withData(snapshot.(*raftpb.Snapshot))))
	}
	if len(entries) > 0 && entries[0].Index > base.Index+1 {
		return nil, fmt.Errorf("the snapshot is at %d, but the log begins at %d", base.Index, entries[0].Index)
	}
	if slices.ContainsFunc(entries, func(e *raftpb.Entry) bool { return e.Index == base.Index && e.Term != base.Term }) {
		entries = nil
	}
	hs.Commit = max(hs.Commit, base.Index)
	hs.Term = max(hs.Term, base.Term)
	o.SetHardState(hs)
	if err := o.Append(entries); err != nil {
		return nil, err
	}
	if !c.has("no rewrite at start") || isTorn || len(entries) == 0 || entries[0].Index <= base.Index {
		return o, o.rewriteLog()
	}
	o.log, _ = c.FS.Open(o.path("log"), false)
	o.end, _ = o.log.Size()
	return o, errors.Join(o.log.Sync(), c.FS.SyncDir(c.Dir))
}

// withData completes a snapshot, whose data may be in a file of their own.
func (o *ownFiles) withData(snapshot *raftpb.Snapshot) *raftpb.Snapshot {
	if !o.caller.has("a file for the counts") {
		return snapshot
	}
	snapshot.Data = []byte("{}")
	records, _ := o.read(countsFile(snapshot), func() proto.Message { return &raftpb.Snapshot{} })
	for _, record := range records {
		snapshot.Data = record.(*raftpb.Snapshot).Data
	}
	return snapshot
}

func countsFile(snapshot *raftpb.Snapshot) string {
	return fmt.Sprint("counts-", snapshot.Metadata.Index)
}

func (o *ownFiles) storeSnapshot(snapshot *raftpb.Snapshot) error {
	if o.caller.has("a file for the counts") {
		err := o.replace(countsFile(snapshot), framed(snapshot))
		if err != nil && !o.caller.has("ignores a failure of that file") {
			return err
		}
	}
	return o.replace("snapshot", framed(snapshot))
}

func (o *ownFiles) path(name string) string { return filepath.Join(o.caller.Dir, name) }

// read returns the records of a file, up to the first one that is incomplete.
func (o *ownFiles) read(name string, empty func() proto.Message) (records []proto.Message, isTorn bool) {
	f, err := o.caller.FS.Open(o.path(name), false)
	if err != nil {
		return nil, false
	}
	defer f.Close()
	size, _ := f.Size()
	b := make([]byte, size)
	_, _ = f.ReadAt(b, 0)
	for len(b) >= 8 {
		end, record := int(binary.BigEndian.Uint32(b)), empty()
		if end < 8 || end > len(b) || crc32.ChecksumIEEE(b[8:end]) != binary.BigEndian.Uint32(b[4:]) || proto.Unmarshal(b[8:end], record) != nil {
			break
		}
		records, b = append(records, record), b[end:]
	}
	return records, len(b) > 0
}

func framed[M proto.Message](records ...M) (b []byte) {
	for _, record := range records {
		data, _ := proto.Marshal(record)
		b = binary.BigEndian.AppendUint32(b, uint32(8+len(data)))
		b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(data))
		b = append(b, data...)
	}
	return b
}

// check returns the error of an operation on a file, unless a quirk drops it.
func (o *ownFiles) check(op, name string, err error) error {
	if err == nil || !o.caller.has("ignores a failed "+op+" of its "+name) {
		return err
	}
	if o.caller.ignored.Add(1) == 1 && o.caller.has("compacts right after the first such failure") {
		o.caller.snapshotAt -= snapshotEvery - 1
	}
	return nil
}

func (o *ownFiles) writeAndSync(name string, f raftlog.File, b []byte, offset int64) error {
	_, err := f.WriteAt(b, offset)
	if err = o.check("write", name, err); err != nil {
		return err
	}
	if err = f.Sync(); err != nil && o.caller.has("retries a sync") {
		err = f.Sync()
	}
	return o.check("sync", name, err)
}

func (o *ownFiles) replace(name string, b []byte) error {
	disk, temporary := o.caller.FS, o.path(name+".tmp")
	if err := disk.Remove(temporary); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	f, err := disk.Open(temporary, true)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := o.writeAndSync(name, f, b, 0); err != nil {
		return err
	}
	if err := o.check("rename", name, disk.Rename(temporary, o.path(name))); err != nil {
		return err
	}
	return o.check("directory sync", name, disk.SyncDir(o.caller.Dir))
}

func (o *ownFiles) rewriteLog() error {
	first, _ := o.FirstIndex()
	last, _ := o.LastIndex()
	entries, _ := o.Entries(first, last+1, raft.NoLimit) // there may be none
	b := framed(entries...)
	if err := o.replace("log", b); err != nil {
		return err
	}
	f, err := o.caller.FS.Open(o.path("log"), false)
	o.log, o.end = f, int64(len(b))
	return err
}

// persist performs a write whose data are all in memory.
func (o *ownFiles) persist(write func() error) error {
	err := write()
	for err != nil && o.caller.has("writes everything again after an error") && o.caller.ctx.Err() == nil {
		time.Sleep(700 * time.Millisecond)
		snapshot, _ := o.Snapshot()
		hs, _, _ := o.InitialState()
		err = o.store(snapshot, hs, o.rewriteLog)
	}
	return err
}

// store writes in the order of the rule WriteOrder.
func (o *ownFiles) store(snapshot *raftpb.Snapshot, hs *raftpb.HardState, writeLog func() error) error {
	if snapshot.GetMetadata().GetIndex() > 0 {
		if err := o.storeSnapshot(snapshot); err != nil {
			return err
		}
	}
	if err := writeLog(); err != nil || hs == nil {
		return err
	}
	return o.replace("state", framed(hs))
}

func (o *ownFiles) save(rd raft.Ready) error {
	if rd.Snapshot != nil {
		o.caller.Fail(o.ApplySnapshot(rd.Snapshot))
	}
	o.caller.Fail(o.Append(rd.Entries))
	if rd.HardState != nil {
		o.SetHardState(rd.HardState)
	}
	if !rd.MustSync {
		return nil
	}
	hs, _, _ := o.InitialState()
	return o.persist(func() error {
		return o.store(rd.Snapshot, hs, func() error {
			if rd.Snapshot != nil {
				return o.rewriteLog()
			}
			if len(rd.Entries) == 0 {
				return nil
			}
			b := framed(rd.Entries...)
			o.end += int64(len(b))
			return o.writeAndSync("log", o.log, b, o.end-int64(len(b)))
		})
	})
}

func (o *ownFiles) compact(index uint64, conf *raftpb.ConfState, data []byte) error {
	snapshot, err := o.CreateSnapshot(index, conf, data)
	if err != nil {
		return err
	}
	if err := o.persist(func() error { return o.storeSnapshot(snapshot) }); err != nil {
		if o.caller.has("keeps its log if a snapshot fails") {
			return nil
		}
		return err
	}
	if err := o.Compact(index); err != nil {
		return err
	}
	return o.persist(o.rewriteLog)
}
