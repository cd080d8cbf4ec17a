package realparts

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/proto"
)

type pebbleDatabase struct{ *pebble.DB }

// OpenPebble opens a Database in dir. Pebble follows the rule SyncAtStart by itself: it writes all that it recovers to
// new files, and syncs them.
//
// But Pebble may take a corrupt record in its newest write-ahead log, or in its MANIFEST, for a torn last write. It
// then opens without an error, and without the later writes, although the member has acknowledged them. This example
// does not detect that. Read "Pebble and bbolt" in docs/core/storage.md before you copy it.
func OpenPebble(dir string, options *pebble.Options) (Database, error) {
	db, err := pebble.Open(dir, options)
	if err != nil {
		return nil, err
	}
	return pebbleDatabase{db}, nil
}

func (db pebbleDatabase) View(read func(Getter) error) error {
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

func (db pebbleDatabase) Write(batch Batch, sync bool) error {
	b := db.NewBatch()
	defer b.Close()
	put := func(key, value []byte) error { return b.Set(key, value, nil) }
	remove := func(key []byte) error { return b.Delete(key, nil) }
	if err := batch.apply(put, remove); err != nil {
		return err
	}
	return b.Commit(&pebble.WriteOptions{Sync: sync})
}
