package realparts

import (
	"cmp"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/protobuf/proto"
)

// pebbleDatabase numbers its batches, so that it notices if Pebble loses some: see pebble_loss.go.
type pebbleDatabase struct {
	*pebble.DB
	mark    mark
	batches uint64
}

// OpenPebble opens a Database in dir. Pebble follows the rule SyncAtStart by itself: it writes all that it recovers to
// new files, and syncs them.
//
// But Pebble may take a corrupt record in its newest write-ahead log, or in its MANIFEST, for a torn last write, and
// open without the later writes. OpenPebble then returns an error that matches raft.ErrDataLoss. Pebble has already
// deleted the corrupt file by then, so replace the member.
//
// OpenPebble misses the loss of writes from shortly before a power failure, if these are also corrupt. Read "Pebble and
// bbolt" in docs/core/own-storage.md before you copy it.
func OpenPebble(dir string, options *pebble.Options) (Database, error) {
	options = options.Clone()
	if options.EventListener == nil {
		// By default, Pebble ends the process if a table is corrupt. With this, the read returns an error.
		options.EventListener = &pebble.EventListener{DataCorruption: func(pebble.DataCorruptionInfo) {}}
	}
	opened, err := pebble.Open(dir, options)
	if err != nil {
		return nil, err
	}
	db := &pebbleDatabase{DB: opened}
	if db.mark, err = openMark(cmp.Or(options.FS, vfs.Default), dir); err != nil {
		return nil, errors.Join(err, opened.Close())
	}
	if err := db.checkBatches(); err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return db, nil
}

func (db *pebbleDatabase) Close() error { return errors.Join(db.DB.Close(), db.mark.Close()) }

func (db *pebbleDatabase) View(read func(Getter) error) error {
	view := db.NewSnapshot()
	defer view.Close()
	return read(func(key string, m proto.Message) error {
		value, closer, err := view.Get([]byte(key))
		if errors.Is(err, pebble.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		defer closer.Close()
		return proto.Unmarshal(value, m) // copies the value, which is valid only until Close
	})
}

func (db *pebbleDatabase) Write(batch Batch, sync bool) error {
	b := db.NewBatch()
	defer b.Close()
	put := func(key, value []byte) error { return b.Set(key, value, nil) }
	remove := func(key []byte) error { return b.Delete(key, nil) }
	if err := batch.apply(put, remove); err != nil {
		return err
	}
	if err := numberBatch(b, db.batches+1); err != nil {
		return err
	}
	if err := b.Commit(&pebble.WriteOptions{Sync: sync}); err != nil {
		return err
	}
	db.batches++
	if !sync {
		return nil
	}
	return db.mark.set(db.batches)
}
