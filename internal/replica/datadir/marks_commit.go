package datadir

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

// The file commitsName tells the next process which groups were in a Commit, whose fsync may have failed unseen.
// Each such Commit has a slot: the id of its group, and slotBegun. Any other content is a free slot.
//
// All groups share the file, and it stays open and keeps its size. So a Commit needs neither room nor a descriptor.
// A slot is not synced, because only the system's cache can hide a failure.
const (
	commitsName = "replica.commits"
	commitsRoom = 4096
	slotBegun   = " commits"
	idSize      = 8
	slotSize    = idSize + len(slotBegun)
)

// markCommitting stands in for a slot that lacks room nevertheless. It counts by its name.
const markCommitting = "unsynced-commit"

// commitSlots is that file.
type commitSlots struct {
	mu    notify.Mutex
	users int
	file  raftlog.File // nil without users
	slots []commitSlot // up to the last one that was ever taken
	named []uint64     // the groups whose markCommitting this process has made
	dirty bool
	// buffer saves an allocation in each write.
	buffer [slotSize]byte
}

type commitSlot struct {
	group uint64
	taken bool
}

func (m Marks) commitsPath() string { return filepath.Join(m.Dir(), commitsName) }

// readSlots also returns the size of the file, which is 0 if it is missing.
func (m Marks) readSlots() (slots []commitSlot, size int, _ error) {
	content, err := disk.ReadFile(m.me.fs, m.commitsPath())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, 0, fmt.Errorf("replica: %w", err)
	}
	for at := 0; at+slotSize <= len(content); at += slotSize {
		if id, begun := bytes.CutSuffix(content[at:at+slotSize], []byte(slotBegun)); begun {
			slots = append(slots, make([]commitSlot, at/slotSize-len(slots))...)
			slots = append(slots, commitSlot{group: binary.LittleEndian.Uint64(id), taken: true})
		}
	}
	return slots, len(content), nil
}

// commitBegun reports whether BeginCommit lacks its EndCommit, in this process or an earlier one.
func (m Marks) commitBegun() (_ bool, err error) {
	c := &m.me.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	slots := c.slots
	if c.users == 0 {
		slots, _, err = m.readSlots()
	}
	_, named, nameErr := m.firstLine(markCommitting)
	return named || slices.Contains(slots, commitSlot{group: m.group, taken: true}), cmp.Or(err, nameErr)
}

// OpenCommits must precede BeginCommit and EndCommit. Unless it fails, CloseCommits must follow.
func (m Marks) OpenCommits() error {
	c := &m.me.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users == 0 {
		slots, size, err := m.readSlots()
		if err != nil {
			return err
		}
		file, err := m.openCommitsFile(size)
		if oserr.NoRoom(err) {
			if len(slots) == 0 {
				_ = m.me.giveSpare(m.commitsPath()) // otherwise the file stays short
			}
			file, err = m.me.fs.Open(m.commitsPath(), true)
		}
		if err != nil {
			return fmt.Errorf("replica: %w", err)
		}
		c.file, c.slots = file, slots
	}
	c.users++
	return nil
}

// openCommitsFile reserves the room of the file, which has this size so far.
func (m Marks) openCommitsFile(size int) (raftlog.File, error) {
	f, err := m.me.fs.Open(m.commitsPath(), true)
	if err != nil || size >= commitsRoom {
		return f, err
	}
	if _, err = f.WriteAt(make([]byte, commitsRoom-size), int64(size)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	_ = errors.Join(f.Sync(), m.me.fs.SyncDir(m.Dir())) // if the file is lost, the next start makes it again
	return f, nil
}

// CloseCommits undoes OpenCommits.
func (m Marks) CloseCommits() {
	c := &m.me.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.users--; c.users > 0 {
		return
	}
	if c.dirty {
		_ = c.file.Sync() // otherwise a power failure may revive a slot, which errs on the safe side
	}
	_ = c.file.Close()
	c.file, c.slots, c.named, c.dirty = nil, nil, nil, false
}

// BeginCommit makes Unsynced report a failure to the next process, unless EndCommit follows. After an error, Commit must not run.
func (m Marks) BeginCommit() error {
	c := &m.me.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	own := commitSlot{group: m.group, taken: true}
	if slices.Contains(c.slots, own) || slices.Contains(c.named, m.group) {
		return nil
	}
	i := slices.Index(c.slots, commitSlot{})
	if i < 0 {
		i, c.slots = len(c.slots), append(c.slots, commitSlot{})
	}
	err := c.write(i*slotSize, append(binary.LittleEndian.AppendUint64(c.buffer[:0], m.group), slotBegun...))
	if err == nil {
		c.slots[i] = own
	}
	if !oserr.NoRoom(err) {
		return err
	}
	f, err := m.me.fs.Open(m.Path(markCommitting), true)
	if err != nil {
		return err
	}
	c.named = append(c.named, m.group)
	return f.Close()
}

// EndCommit undoes BeginCommit, and frees the slots of an earlier process. If it fails, a start errs on the safe side.
func (m Marks) EndCommit() {
	c := &m.me.commits
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, slot := range c.slots {
		if slot.taken && slot.group == m.group {
			clear(c.buffer[:])
			_ = c.write(i*slotSize+idSize, c.buffer[idSize:])
			c.slots[i] = commitSlot{}
		}
	}
	if i := slices.Index(c.named, m.group); i >= 0 {
		if _, err := m.remove(markCommitting); err == nil {
			c.named = slices.Delete(c.named, i, i+1)
		}
	}
}

func (c *commitSlots) write(at int, content []byte) error {
	c.dirty = true
	_, err := c.file.WriteAt(content, int64(at))
	return err
}

// forgetCommit ends the marks of any process. It needs no OpenCommits.
func (m Marks) forgetCommit() error {
	if begun, err := m.commitBegun(); !begun {
		return err
	}
	if err := m.OpenCommits(); err != nil {
		return err
	}
	defer m.CloseCommits()
	m.EndCommit()
	return m.Clear(markCommitting)
}
