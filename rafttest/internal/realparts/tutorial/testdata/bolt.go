package main

import (
	"bytes"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/bbolt"
)

var dataBucket, metaBucket, positionKey = []byte("data"), []byte("meta"), []byte("position")

// boltState is the tutorial's map on bbolt.
type boltState struct {
	dir    string
	db     *bbolt.DB
	tx     *bbolt.Tx // the changes since the last Commit, or nil; only one goroutine may use it
	frozen *bbolt.Tx // the view for Snapshot, or nil
}

func (s *boltState) Load() (at position, err error) {
	path := filepath.Join(s.dir, "state.db")
	// If the file outgrows its mapping during a snapshot, Commit waits for that snapshot.
	options := bbolt.Options{Timeout: time.Second, InitialMmapSize: 1 << 30}
	if s.db, err = bbolt.Open(path, 0o600, &options); err != nil {
		return at, fmt.Errorf("opening %s: %w", path, err)
	}
	if err := s.rewriteMetaPages(); err != nil {
		return at, errors.Join(err, s.db.Close())
	}
	err = s.db.Update(func(tx *bbolt.Tx) error {
		if meta := tx.Bucket(metaBucket); meta != nil {
			return json.Unmarshal(meta.Get(positionKey), &at)
		}
		_, errData := tx.CreateBucket(dataBucket)
		_, errMeta := tx.CreateBucket(metaBucket)
		if err := errors.Join(errData, errMeta); err != nil {
			return err
		}
		return putPosition(tx, at)
	})
	if err != nil {
		return at, errors.Join(err, s.db.Close())
	}
	return at, nil
}

// rewriteMetaPages makes the last commit durable. A commit syncs its data, and then one of the file's first two pages.
// If that last sync has failed, only the page cache has the commit. The disk has the one before, whose pages the next
// commit would overwrite. Another sync alone would skip the failed page.
func (s *boltState) rewriteMetaPages() error {
	f, err := os.OpenFile(s.db.Path(), os.O_RDWR, 0)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(f, 0), io.NewSectionReader(f, 0, 2*int64(s.db.Info().PageSize)))
	return errors.Join(err, f.Sync(), f.Close())
}

func (s *boltState) Close() error {
	for _, tx := range []*bbolt.Tx{s.tx, s.frozen} {
		if tx != nil {
			_ = tx.Rollback() // or Close would wait for it; the log replays its commands
		}
	}
	s.tx, s.frozen = nil, nil
	return s.db.Close()
}

// begin opens the write transaction, unless it is open.
func (s *boltState) begin() (err error) {
	if s.tx == nil {
		s.tx, err = s.db.Begin(true)
	}
	return err
}

func (s *boltState) Apply(command []byte) ([]byte, error) {
	name, value, _ := strings.Cut(string(command), "=")
	key := boltKey(name)
	if len(key) > bbolt.MaxKeySize {
		return []byte("rejected: the key is too long"), nil // Put's error would stop every member
	}
	if err := s.begin(); err != nil {
		return nil, err
	}
	data := s.tx.Bucket(dataBucket)
	previous := bytes.Clone(data.Get(key)) // bbolt's bytes are valid only in the transaction
	if value == "" {
		return previous, data.Delete(key)
	}
	return previous, data.Put(key, []byte(value))
}

// boltKey adds a prefix, because bbolt refuses an empty key.
func boltKey(name string) []byte { return []byte("/" + name) }

func (s *boltState) Commit(at position) error {
	if err := s.begin(); err != nil {
		return err
	}
	if err := putPosition(s.tx, at); err != nil {
		return err
	}
	tx := s.tx
	s.tx = nil
	return tx.Commit()
}

func putPosition(tx *bbolt.Tx, at position) error {
	encoded, err := json.Marshal(at)
	if err != nil {
		return err
	}
	return tx.Bucket(metaBucket).Put(positionKey, encoded)
}

// Query has a transaction of its own, because it overlaps other queries and Commit.
func (s *boltState) Query(name []byte) (value []byte, err error) {
	err = s.db.View(func(tx *bbolt.Tx) error {
		value = bytes.Clone(tx.Bucket(dataBucket).Get(boltKey(string(name))))
		return nil
	})
	return value, err
}

func (*boltState) HasID([]byte) bool { return false }

// boltPair is a record of a snapshot.
type boltPair struct{ Key, Value []byte }

func (s *boltState) Freeze() (err error) {
	s.frozen, err = s.db.Begin(false)
	return err
}

func (s *boltState) Snapshot(w io.Writer) error {
	tx, encoder := s.frozen, gob.NewEncoder(w)
	s.frozen = nil
	defer tx.Rollback()
	return tx.Bucket(dataBucket).ForEach(func(key, value []byte) error { return encoder.Encode(boltPair{key, value}) })
}

func (s *boltState) Restore(r io.Reader) error {
	if err := s.begin(); err != nil {
		return err
	}
	if err := s.tx.DeleteBucket(dataBucket); err != nil {
		return err
	}
	data, err := s.tx.CreateBucket(dataBucket)
	if err != nil {
		return err
	}
	for decoder := gob.NewDecoder(r); ; {
		var pair boltPair // a new one each time: Put keeps the bytes until the commit
		if err := decoder.Decode(&pair); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := data.Put(pair.Key, pair.Value); err != nil {
			return err
		}
	}
}
