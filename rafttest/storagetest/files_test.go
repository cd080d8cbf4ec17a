package storagetest_test

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest/storagetest"
)

// This file has what the stores in segments_test.go and database_test.go share. They use only what the manual says.

const (
	dir        = "data"
	headerSize = 8
)

func frame(payload []byte) []byte {
	b := binary.LittleEndian.AppendUint32(nil, uint32(len(payload)))
	b = binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(payload))
	return append(b, payload...)
}

// frames returns the payloads up to the first torn one.
func frames(b []byte) (payloads [][]byte) {
	for len(b) >= headerSize {
		size := int(binary.LittleEndian.Uint32(b))
		rest := b[headerSize:]
		if size == 0 || size > len(rest) || crc32.ChecksumIEEE(rest[:size]) != binary.LittleEndian.Uint32(b[4:]) {
			break
		}
		payloads = append(payloads, rest[:size])
		b = rest[size:]
	}
	return payloads
}

func makeDir(d *disk) error {
	if err := d.MkdirAll(dir); err != nil {
		return err
	}
	return d.SyncDir(".")
}

// readFile returns nothing for a missing file.
func readFile(d *disk, name string) ([]byte, error) {
	f, err := d.Open(name, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, 0, size))
}

// replaceFile changes a file atomically and durably, and returns it.
func replaceFile(d *disk, name string, content []byte) (raftlog.File, error) {
	temp := name + ".tmp"
	if err := d.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	f, err := d.Open(temp, true)
	if err != nil {
		return nil, err
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		return nil, err
	}
	if err := f.Sync(); err != nil {
		return nil, err
	}
	if err := d.Rename(temp, name); err != nil {
		return nil, err
	}
	return f, d.SyncDir(dir)
}

// crashable adds the crashes of storagetest to a store on memfs.
type crashable struct {
	disk *disk
	open func(*memfs.FS) (storagetest.Store, error)
	save func(*raftpb.Snapshot, []*raftpb.Entry, *raftpb.HardState) error
}

func (c crashable) Reopen() (storagetest.Store, error) {
	c.disk.Kill()
	c.disk.Fault = nil
	return c.open(c.disk.FS)
}

func (c crashable) Restart() (storagetest.Store, error) { return c.Reopen() }

func (c crashable) LosePower() (storagetest.Store, error) {
	c.disk.PowerFailure(nil, 0)
	return c.Reopen()
}

func (c crashable) FailAfter(n int) { adapter{disk: c.disk}.FailAfter(n) }

func (c crashable) FailOnly(n int) { adapter{disk: c.disk}.FailOnly(n) }

func (c crashable) SaveUnsynced(snap *raftpb.Snapshot, entries []*raftpb.Entry, hs *raftpb.HardState) error {
	c.disk.crashAtSync = true
	if err := c.save(snap, entries, hs); !errors.Is(err, errCrashed) {
		return err
	}
	return nil
}

func runOnMemfs(t *testing.T, open func(*memfs.FS) (storagetest.Store, error)) {
	tier.Long(t)
	storagetest.Run(t, func(t *testing.T) storagetest.Store {
		fs := memfs.New()
		fs.SeparateDirs = true
		s, err := open(fs)
		require.NoError(t, err)
		return s
	})
}
