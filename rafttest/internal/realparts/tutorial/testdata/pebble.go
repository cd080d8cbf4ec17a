package main

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// The keys of the map lie between firstKey and endKey.
const firstKey, endKey, pebblePosition = "k/", "k0", "position"

// pebbleState is the tutorial's map on Pebble.
type pebbleState struct {
	dir    string
	db     *pebble.DB
	batch  *pebble.Batch    // the changes since the last Commit; only one goroutine may use it
	frozen *pebble.Iterator // the view for Snapshot, or nil
	// commits is the number of the last batch.
	commits uint64
}

// quietLogger drops Pebble's routine lines, which would bury the output of a failed test.
type quietLogger struct{ pebble.Logger }

func (quietLogger) Infof(string, ...any) {}

func (s *pebbleState) Load() (at position, err error) {
	options := pebble.Options{Logger: quietLogger{pebble.DefaultLogger}}
	if s.db, err = pebble.Open(filepath.Join(s.dir, "state"), &options); err != nil {
		return at, err
	}
	s.batch = s.db.NewIndexedBatch()
	stored, err := pebbleGet(s.db, pebblePosition)
	if err == nil && stored != nil {
		err = json.Unmarshal(stored, &at)
	}
	if err == nil && stored != nil {
		err = s.checkCommits()
	}
	if err != nil {
		return at, errors.Join(err, s.Close())
	}
	return at, nil
}

// With a corrupt MANIFEST, Pebble loses tables without an error, but may keep later batches, and so the position. So each
// batch sets a key with its number, and deletes that of the batch before. Only the key 0 stays. A gap leaves other keys.
func commitKey(number uint64) []byte { return binary.BigEndian.AppendUint64([]byte("commit/"), number) }

func (s *pebbleState) numberBatch() error {
	s.commits++
	if s.commits == 1 {
		return errors.Join(s.batch.Set(commitKey(0), nil, nil), s.batch.Set(commitKey(1), nil, nil))
	}
	return errors.Join(s.batch.Delete(commitKey(s.commits-1), nil), s.batch.Set(commitKey(s.commits), nil, nil))
}

func (s *pebbleState) checkCommits() error {
	keys, err := s.db.NewIter(&pebble.IterOptions{LowerBound: commitKey(0), UpperBound: commitKey(math.MaxUint64)})
	if err != nil {
		return err
	}
	var numbers []uint64
	for keys.First(); keys.Valid(); keys.Next() {
		s.commits = binary.BigEndian.Uint64(keys.Key()[len("commit/"):])
		numbers = append(numbers, s.commits)
	}
	if err := keys.Close(); err != nil {
		return err
	}
	if len(numbers) != 2 || numbers[0] != 0 {
		return fmt.Errorf("the database in %s has lost writes: move it away, and the next start rebuilds it", filepath.Join(s.dir, "state"))
	}
	return nil
}

func (s *pebbleState) Close() (err error) {
	if s.frozen != nil {
		err = s.frozen.Close()
	}
	return errors.Join(err, s.batch.Close(), s.db.Close())
}

// pebbleGet returns a copy of a value, or nil.
func pebbleGet(from pebble.Reader, key string) ([]byte, error) {
	value, closer, err := from.Get([]byte(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer closer.Close()
	return bytes.Clone(value), nil
}

func (s *pebbleState) Apply(command []byte) ([]byte, error) {
	name, value, _ := strings.Cut(string(command), "=")
	key := firstKey + name
	previous, err := pebbleGet(s.batch, key)
	if err != nil {
		return nil, err
	}
	if value == "" {
		return previous, s.batch.Delete([]byte(key), nil)
	}
	return previous, s.batch.Set([]byte(key), []byte(value), nil)
}

func (s *pebbleState) Commit(at position) error {
	encoded, err := json.Marshal(at)
	if err != nil {
		return err
	}
	if err := errors.Join(s.numberBatch(), s.batch.Set([]byte(pebblePosition), encoded, nil)); err != nil {
		return err
	}
	batch := s.batch
	defer batch.Close()
	s.batch = s.db.NewIndexedBatch()
	return batch.Commit(pebble.NoSync) // a crash undoes only whole batches, the last ones first
}

func (s *pebbleState) Query(name []byte) ([]byte, error) {
	return pebbleGet(s.db, firstKey+string(name))
}

func (*pebbleState) HasID([]byte) bool { return false }

// pebblePair is a record of a snapshot.
type pebblePair struct{ Key, Value []byte }

// Freeze opens an iterator, which sees no later batch.
func (s *pebbleState) Freeze() (err error) {
	s.frozen, err = s.db.NewIter(&pebble.IterOptions{LowerBound: []byte(firstKey), UpperBound: []byte(endKey)})
	return err
}

func (s *pebbleState) Snapshot(w io.Writer) (err error) {
	pairs, encoder := s.frozen, gob.NewEncoder(w)
	s.frozen = nil
	for pairs.First(); pairs.Valid() && err == nil; pairs.Next() {
		err = encoder.Encode(pebblePair{pairs.Key(), pairs.Value()})
	}
	return errors.Join(err, pairs.Close())
}

func (s *pebbleState) Restore(r io.Reader) error {
	if err := s.batch.DeleteRange([]byte(firstKey), []byte(endKey), nil); err != nil {
		return err
	}
	for decoder := gob.NewDecoder(r); ; {
		var pair pebblePair
		if err := decoder.Decode(&pair); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if err := s.batch.Set(pair.Key, pair.Value, nil); err != nil {
			return err
		}
	}
}
