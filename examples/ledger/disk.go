package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/raft/raft/raftlog"
)

// DiskLedger is a Ledger that keeps its state on disk (replica.Persistent). After a restart, it
// continues with that state. A real program would use a database, and write only the changes.
type DiskLedger struct {
	Ledger
	path string
}

type diskState struct {
	Index    uint64
	Balances Ledger
}

// OpenDiskLedger returns the ledger in the file at path. Without such a file, the ledger is empty.
func OpenDiskLedger(path string) (*DiskLedger, error) {
	d := &DiskLedger{Ledger: Ledger{}, path: path}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return nil, err
	}
	state, err := d.read()
	if state.Balances != nil {
		d.Ledger = state.Balances
	}
	return d, err
}

func (d *DiskLedger) read() (state diskState, err error) {
	data, err := os.ReadFile(d.path)
	if errors.Is(err, fs.ErrNotExist) {
		return state, nil
	}
	if err != nil {
		return state, err
	}
	return state, json.Unmarshal(data, &state)
}

// Applied returns the index that was passed to the last call of Commit.
func (d *DiskLedger) Applied() (uint64, error) {
	state, err := d.read()
	return state.Index, err
}

// Commit replaces the file. After a crash, there is either the old file or the new one.
func (d *DiskLedger) Commit(index uint64) error {
	data, err := json.Marshal(diskState{Index: index, Balances: d.Ledger})
	if err != nil {
		return err
	}
	f, err := os.Create(d.path + ".new")
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), d.path)
}

// Sync makes the last replacement of the file durable. Commit has already synced the contents.
func (d *DiskLedger) Sync() error {
	return raftlog.OS().SyncDir(filepath.Dir(d.path)) // File.Sync fails for a directory on Windows
}
