package realparts

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"

	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"
)

var bucketName = []byte("raft")

type boltDatabase struct{ *bbolt.DB }

// OpenBolt opens a Database in dir, which must exist.
//
// bbolt has checksums only for its meta pages. If the newer one is corrupt, it opens without an error, and without the
// last commit. This example does not detect that. Read "Pebble and bbolt" in docs/core/own-storage.md before you copy it.
func OpenBolt(dir string, options *bbolt.Options) (Database, error) {
	db, err := bbolt.Open(filepath.Join(dir, "raft.db"), 0o600, options)
	if err != nil {
		return nil, err
	}
	err = rewriteMetaPages(db)
	if err == nil {
		err = db.Update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucketIfNotExists(bucketName)
			return err
		})
	}
	if err == nil {
		err = syncDir(dir) // bbolt does not sync the name of a new file
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return boltDatabase{db}, nil
}

// rewriteMetaPages follows the rule SyncAtStart. A commit syncs its data, and then one of the file's first two pages,
// which points to that data. If that last sync has failed, the disk still has the commit before, whose pages the next
// commit may reuse.
func rewriteMetaPages(db *bbolt.DB) error {
	f, err := os.OpenFile(db.Path(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	pages := io.NewSectionReader(f, 0, 2*int64(db.Info().PageSize))
	_, err = io.Copy(io.NewOffsetWriter(f, 0), pages)
	return errors.Join(err, f.Sync(), f.Close())
}

func syncDir(dir string) error {
	if runtime.GOOS == "windows" {
		return nil // it cannot sync a directory
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

func (db boltDatabase) View(read func(Getter) error) error {
	return db.DB.View(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(bucketName)
		return read(func(key string, m proto.Message) error {
			// The value is valid only in this transaction. proto.Unmarshal copies it; raftpb.UnmarshalEntry would not.
			return proto.Unmarshal(bucket.Get([]byte(key)), m)
		})
	})
}

// Write always syncs. After an unsynced commit, a power failure could corrupt the whole file.
func (db boltDatabase) Write(batch Batch, _ bool) error {
	return db.Update(func(tx *bbolt.Tx) error {
		bucket := tx.Bucket(bucketName)
		return batch.apply(bucket.Put, bucket.Delete)
	})
}
