package realparts

import (
	"errors"

	"github.com/dgraph-io/badger/v4"
	"google.golang.org/protobuf/proto"
)

type badgerDatabase struct{ *badger.DB }

// OpenBadger opens a Database. Badger syncs no commit by default, so OpenBadger sets SyncWrites.
//
// Badger needs real files, so no test here covers its syncs, or what it does with corrupt data.
func OpenBadger(options badger.Options) (Database, error) {
	db, err := badger.Open(options.WithSyncWrites(true))
	if err != nil {
		return nil, err
	}
	return badgerDatabase{db}, nil
}

func (db badgerDatabase) View(read func(Getter) error) error {
	return db.DB.View(func(tx *badger.Txn) error {
		return read(func(key string, m proto.Message) error {
			item, err := tx.Get([]byte(key))
			if errors.Is(err, badger.ErrKeyNotFound) {
				return nil
			}
			if err != nil {
				return err
			}
			return item.Value(func(value []byte) error { return proto.Unmarshal(value, m) })
		})
	})
}

// Write always syncs. It fails with badger.ErrTxnTooBig if the batch exceeds about 15 % of a memtable.
func (db badgerDatabase) Write(batch Batch, _ bool) error {
	return db.Update(func(tx *badger.Txn) error { return batch.apply(tx.Set, tx.Delete) })
}
