package storagetest_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

func TestSegmentStore(t *testing.T) { runOnMemfs(t, openSegments) }

// segmentStore keeps entries in segment files, and only an index of them in memory. It removes whole files,
// reads from one file at a time, and checks none of its arguments. A manifest holds everything else.
type segmentStore struct {
	crashable
	mu sync.Mutex
	manifest
}

type manifest struct {
	Hard      *raftpb.HardState
	Snap      *raftpb.Snapshot
	Start     uint64 // the entry before the first segment
	StartTerm uint64
	Segments  []*segment
	LastID    int
}

type segment struct {
	ID    int
	First uint64
	file  raftlog.File
	index []position
}

// position has the term of an entry, and the offset at which it ends.
type position struct {
	term uint64
	end  int64
}

// A segment is full at either size. A Save never spans two.
const (
	segmentEntries = 6
	segmentBytes   = 4 << 10
)

func (g *segment) name() string { return fmt.Sprintf("%s/%d.log", dir, g.ID) }

func (g *segment) next() uint64 { return g.First + uint64(len(g.index)) }

func (g *segment) offset(i uint64) int64 {
	if i == g.First {
		return 0
	}
	return g.index[i-g.First-1].end
}

func (g *segment) add(term uint64, payload []byte) {
	g.index = append(g.index, position{term, g.offset(g.next()) + headerSize + int64(len(payload))})
}

func (g *segment) isFull() bool {
	return len(g.index) >= segmentEntries || g.offset(g.next()) >= segmentBytes
}

// cut durably removes entry i and all bytes after it.
func (g *segment) cut(i uint64) error {
	f := g.file.(file).File.(interface{ Truncate(int64) error })
	if err := f.Truncate(g.offset(i)); err != nil {
		return err
	}
	g.index = g.index[:i-g.First]
	return g.file.Sync()
}

// load builds the index. Only the last segment can have a torn write, or one whose sync has failed.
func (g *segment) load(d *disk, isLast bool) error {
	content, err := readFile(d, g.name())
	if err != nil {
		return err
	}
	for _, payload := range frames(content) {
		e := &raftpb.Entry{}
		if err := proto.Unmarshal(payload, e); err != nil {
			return err
		}
		g.add(e.Term, payload)
	}
	if g.file, err = d.Open(g.name(), false); err != nil || !isLast {
		return err
	}
	if _, err := g.file.WriteAt(content, 0); err != nil {
		return err
	}
	return g.cut(g.next())
}

func openSegments(fs *memfs.FS) (storagetest.Store, error) {
	s := &segmentStore{}
	s.crashable = crashable{disk: &disk{FS: fs}, open: openSegments, save: s.Save}
	if err := makeDir(s.disk); err != nil {
		return nil, err
	}
	content, err := readFile(s.disk, dir+"/manifest")
	if err == nil && content != nil {
		err = json.Unmarshal(content, &s.manifest)
	}
	if err != nil {
		return nil, err
	}
	for n, g := range s.Segments {
		if err := g.load(s.disk, n == len(s.Segments)-1); err != nil {
			return nil, err
		}
	}
	return s, s.commit()
}

// commit writes the manifest, and then removes the files that it does not list.
func (s *segmentStore) commit() error {
	content, err := json.Marshal(s.manifest)
	if err != nil {
		return err
	}
	f, err := replaceFile(s.disk, dir+"/manifest", content)
	if err != nil {
		return err
	}
	if err := f.Close(); err != nil {
		return err
	}
	names, err := s.disk.List(dir)
	for _, name := range names {
		listed := slices.ContainsFunc(s.Segments, func(g *segment) bool { return g.name() == dir+"/"+name })
		if err == nil && !listed && name != "manifest" {
			err = s.disk.Remove(dir + "/" + name)
		}
	}
	return err
}

func (s *segmentStore) Save(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if snap != nil {
		s.Snap = snap
		s.Start = snap.Metadata.Index
		s.StartTerm = snap.Metadata.Term
		s.Segments = nil
		if err := s.commit(); err != nil {
			return err
		}
	}
	if len(entries) > 0 {
		if err := s.truncate(entries[0].Index); err != nil {
			return err
		}
		if err := s.append(entries); err != nil {
			return err
		}
	}
	if hs == nil {
		return nil
	}
	s.Hard = hs
	return s.commit()
}

func (s *segmentStore) truncate(from uint64) error {
	if from > s.last() {
		return nil
	}
	n := s.find(from)
	if n < len(s.Segments)-1 {
		s.Segments = s.Segments[:n+1]
		if err := s.commit(); err != nil {
			return err
		}
	}
	return s.Segments[n].cut(from)
}

func (s *segmentStore) append(entries []*raftpb.Entry) (err error) {
	if len(s.Segments) == 0 || s.tail().isFull() {
		s.LastID++
		g := &segment{ID: s.LastID, First: entries[0].Index}
		if g.file, err = replaceFile(s.disk, g.name(), nil); err != nil {
			return err
		}
		s.Segments = append(s.Segments, g)
		if err := s.commit(); err != nil {
			return err
		}
	}
	g := s.tail()
	offset := g.offset(g.next())
	var content []byte
	for _, e := range entries {
		payload, err := proto.Marshal(e)
		if err != nil {
			return err
		}
		content = append(content, frame(payload)...)
		g.add(e.Term, payload)
	}
	if _, err := g.file.WriteAt(content, offset); err != nil {
		return err
	}
	return g.file.Sync()
}

func (s *segmentStore) CreateSnapshot(i uint64, cs *raftpb.ConfState) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Snap = &raftpb.Snapshot{Data: []byte("state"), Metadata: &raftpb.SnapshotMetadata{Index: i, Term: s.term(i), ConfState: cs}}
	return s.commit()
}

// Compact never removes the last segment.
func (s *segmentStore) Compact(i uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.Segments) > 1 && s.Segments[1].First <= i+1 {
		s.StartTerm = s.term(s.Segments[1].First - 1)
		s.Start = s.Segments[1].First - 1
		s.Segments = s.Segments[1:]
	}
	return s.commit()
}

func (s *segmentStore) tail() *segment { return s.Segments[len(s.Segments)-1] }

func (s *segmentStore) last() uint64 {
	if len(s.Segments) == 0 {
		return s.Start
	}
	return s.tail().next() - 1
}

func (s *segmentStore) find(i uint64) int {
	return slices.IndexFunc(s.Segments, func(g *segment) bool { return i < g.next() })
}

func (s *segmentStore) term(i uint64) uint64 {
	if i == s.Start {
		return s.StartTerm
	}
	g := s.Segments[s.find(i)]
	return g.index[i-g.First].term
}

func (s *segmentStore) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Hard, s.Snap.GetMetadata().GetConfState(), nil
}

func (s *segmentStore) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Start + 1, nil
}

func (s *segmentStore) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last(), nil
}

func (s *segmentStore) Term(i uint64) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i < s.Start {
		return 0, raft.ErrCompacted
	}
	return s.term(i), nil
}

func (s *segmentStore) Entries(lo, hi, maxBytes uint64) (entries []*raftpb.Entry, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if lo <= s.Start {
		return nil, raft.ErrCompacted
	}
	if lo > s.last() {
		return nil, raft.ErrUnavailable
	}
	g := s.Segments[s.find(lo)]
	content := make([]byte, g.offset(min(hi, g.next()))-g.offset(lo))
	if _, err := g.file.ReadAt(content, g.offset(lo)); err != nil {
		return nil, err
	}
	var size uint64
	for _, payload := range frames(content) {
		e := &raftpb.Entry{}
		if err := proto.Unmarshal(payload, e); err != nil {
			return nil, err
		}
		size += uint64(raftpb.EntrySize(e))
		if size > maxBytes && len(entries) > 0 {
			break
		}
		entries = append(entries, e)
	}
	return entries, nil
}

func (s *segmentStore) Snapshot() (*raftpb.Snapshot, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Snap, nil
}
