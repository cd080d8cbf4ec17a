package datadir

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"sync"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
)

// Auditor remembers the most that a host has heard of the directory of each other one (extent.go in package wire).
//
// To forget an extent only lets an older copy go unnoticed, but a wrong one would end a healthy member. So the file is
// simply overwritten, and a record counts only with its checksum. That also covers the ids of both directories.
type Auditor struct {
	identity *Identity
	path     string

	mu      sync.Mutex
	heard   map[uint64]wire.Extent
	changed bool // since the last Save

	named bool // the name of the file is durable. Only Save uses this field
}

// A record holds the id of a host, Extent.Run and Extent.Synced (8 bytes each, little-endian), and a checksum in 8
// bytes. No record crosses a sector.
const auditorRecord = 32

// AuditorTicks is the least time between two writes of the file.
const AuditorTicks = engine.ElectionTicks

// OpenAuditor reads what a host has heard in earlier runs.
func OpenAuditor(me *Identity) (*Auditor, error) {
	w := &Auditor{identity: me, path: filepath.Join(filepath.Dir(me.path), "replica.witness"), heard: map[uint64]wire.Extent{}}
	data, err := disk.ReadFile(me.fs, w.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("replica: %w", err)
	}
	w.decode(data)
	return w, nil
}

func (w *Auditor) decode(data []byte) {
	for ; len(data) >= auditorRecord; data = data[auditorRecord:] {
		number := func(i int) uint64 { return binary.LittleEndian.Uint64(data[8*i:]) }
		host := number(0)
		extent := wire.Extent{Run: number(1), Synced: number(2)}
		if slices.Equal(w.appendRecord(nil, host, extent), data[:auditorRecord]) {
			w.Note(host, extent)
		}
	}
	w.changed = false
}

func (w *Auditor) appendRecord(b []byte, host uint64, e wire.Extent) []byte {
	start := len(b)
	for _, n := range []uint64{host, e.Run, e.Synced} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	sum := crc32.ChecksumIEEE(slices.Concat(b[start:], []byte(w.identity.Get().DirID), []byte(w.identity.DirOf(host))))
	return binary.LittleEndian.AppendUint64(b, uint64(sum))
}

// Note remembers an extent of a host, unless it has heard of more.
func (w *Auditor) Note(host uint64, e wire.Extent) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e.Synced > w.heard[host].Synced {
		w.heard[host], w.changed = e, true
	}
}

// HeardOf returns the most that was heard of a host, or zero.
func (w *Auditor) HeardOf(host uint64) wire.Extent {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.heard[host]
}

// Extents returns what the greeter of a host with this log needs. Call it before the log is written.
func (w *Auditor) Extents(log *raftlog.Log, wentBack func(proof error)) *wire.Extents {
	synced := func() uint64 { return log.Stats().Synced }
	x := &wire.Extents{Synced: synced, AtStart: synced(), HeardOf: w.HeardOf, WentBack: wentBack}
	if w.identity.Get().Older != "" {
		x.AtStart = math.MaxUint64 // that loss is known, and only recovered groups run
	}
	return x
}

// Save makes all extents durable. Only one goroutine may call it.
func (w *Auditor) Save() error {
	w.mu.Lock()
	heard, changed := maps.Clone(w.heard), w.changed
	w.changed = false
	w.mu.Unlock()
	if !changed {
		return nil
	}
	var data []byte
	for _, host := range slices.Sorted(maps.Keys(heard)) {
		data = w.appendRecord(data, host, heard[host])
	}
	err := w.write(data)
	if err != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.changed = true
	}
	return err
}

func (w *Auditor) write(data []byte) error {
	f, err := w.identity.fs.Open(w.path, true)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(data, 0)
	if err = errors.Join(err, f.Sync(), f.Close()); err == nil && !w.named {
		err = w.identity.fs.SyncDir(filepath.Dir(w.path))
		w.named = err == nil
	}
	return err
}
