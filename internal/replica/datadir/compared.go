package datadir

import (
	"encoding/json"
	"io"
	"maps"
	"path/filepath"
	"sync"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
)

// ComparedTimes stores when the states of each group were last compared. A lost or wrong time only moves one comparison.
// So the file has no checksum, and one that cannot be read counts as empty.
type ComparedTimes struct {
	files raftlog.FS
	path  string

	mu      sync.Mutex
	byGroup map[uint64]int64 // in Unix nanoseconds; the file holds this as JSON
	changes int              // since the last save
}

// OpenComparedTimes reads the file. If it is missing or corrupt, no group has a time.
func OpenComparedTimes(files raftlog.FS, dir string) *ComparedTimes {
	c := &ComparedTimes{files: files, path: filepath.Join(dir, "replica.compared")}
	data, _ := disk.ReadFile(files, c.path)
	if err := json.Unmarshal(data, &c.byGroup); err != nil || c.byGroup == nil {
		c.byGroup = map[uint64]int64{}
	}
	return c
}

// Get returns the time of a group, or 0.
func (c *ComparedTimes) Get(group uint64) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byGroup[group]
}

// Set stores a time. 0 forgets the group.
func (c *ComparedTimes) Set(group uint64, unixNano int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byGroup[group] != unixNano {
		c.changes++
	}
	c.byGroup[group] = unixNano
	if unixNano == 0 {
		delete(c.byGroup, group)
	}
}

// Save makes the times durable. Unless it is the last call, it waits until a sixteenth of them has changed, because it
// writes them all. Only one goroutine may call it.
func (c *ComparedTimes) Save(last bool) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changes == 0 || !last && c.changes < len(c.byGroup)/16 {
		return nil
	}
	times, changes := maps.Clone(c.byGroup), c.changes
	c.mu.Unlock() // a worker must not wait for the disk
	err := WriteFile(c.files, c.path, func(w io.Writer) error { return json.NewEncoder(w).Encode(times) })
	c.mu.Lock()
	if err == nil {
		c.changes -= changes
	}
	return err
}
