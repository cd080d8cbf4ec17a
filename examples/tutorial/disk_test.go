package main

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
)

const stateFile = "state"

// diskStore stands for a database. It keeps a state and its position in one file.
type diskStore struct {
	stateMachine
	dir    directory
	frozen bytes.Buffer
	stored uint64 // the index in the file
}

// Commit skips most writes, like a database that syncs only now and then. So after a crash, the
// state may be behind the snapshot or ahead of it.
func (s *diskStore) Commit(at position) error {
	if at.Index < s.stored+7 {
		return nil
	}
	s.stored = at.Index
	if err := s.stateMachine.Freeze(); err != nil {
		return err
	}
	return s.dir.write(stateFile, func(w io.Writer) error { return encodeState(w, at, s.stateMachine) })
}

// Freeze encodes the state at once, because Commit needs the inner state's only view.
func (s *diskStore) Freeze() error {
	s.frozen.Reset()
	return snapshotNow(s.stateMachine, &s.frozen)
}

func (s *diskStore) Snapshot(w io.Writer) error {
	_, err := s.frozen.WriteTo(w)
	return err
}

func snapshotNow(state stateMachine, w io.Writer) error {
	if err := state.Freeze(); err != nil {
		return err
	}
	return state.Snapshot(w)
}

func (s *diskStore) Load() (position, error) {
	file, err := s.dir.open(stateFile)
	if errors.Is(err, fs.ErrNotExist) {
		return position{}, nil
	}
	if err != nil {
		return position{}, err
	}
	defer file.Close()
	return decodeState(file, s)
}
