package realparts

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/raft/raft"
)

// Pebble can lose batches in two ways, and each needs its own check.
//
// With a corrupt write-ahead log, it loses the last batches. So a small file outside Pebble, the mark, has the number of
// a batch that was synced.
//
// With a corrupt MANIFEST, it loses tables, but may still replay its log. So the missing batches are not the last ones.
// Each batch therefore sets a key with its number, and deletes that of the batch before. After a gap, a key is left over.

const (
	markName    = "SYNCED"
	batchPrefix = "batch/"
)

func batchKey(number uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(batchPrefix), number)
}

// numberBatch counts from 1. The first batch also sets the key 0, which stays, and shows a gap at the beginning.
func numberBatch(b *pebble.Batch, number uint64) error {
	if number == 1 {
		return errors.Join(b.Set(batchKey(0), nil, nil), b.Set(batchKey(1), nil, nil))
	}
	return errors.Join(b.Delete(batchKey(number-1), nil), b.Set(batchKey(number), nil, nil))
}

// checkBatches finds the number of the last batch, and returns an error if a synced one is missing.
func (db *pebbleDatabase) checkBatches() error {
	keys, err := db.NewIter(&pebble.IterOptions{LowerBound: batchKey(0), UpperBound: batchKey(raft.NoLimit)})
	if err != nil {
		return err
	}
	var numbers []uint64
	for keys.First(); keys.Valid(); keys.Next() {
		db.batches = binary.BigEndian.Uint64(keys.Key()[len(batchPrefix):])
		numbers = append(numbers, db.batches)
	}
	if err := keys.Close(); err != nil {
		return err
	}
	synced, err := db.mark.get()
	switch {
	case err != nil:
		return err
	case db.batches < synced:
		return fmt.Errorf("%w: Pebble has %d batches, but %d were synced", raft.ErrDataLoss, db.batches, synced)
	case len(numbers) > 0 && (len(numbers) != 2 || numbers[0] != 0):
		return fmt.Errorf("%w: Pebble has batch %d, but lacks earlier ones", raft.ErrDataLoss, db.batches)
	}
	// Pebble has synced all that it has recovered, and the member will now rely on it.
	if err := db.mark.set(db.batches); err != nil {
		return err
	}
	return db.mark.Sync()
}

// mark is a file with a number and its checksum. It is written only after the sync of that batch, so no crash can leave
// it ahead of Pebble. It may lag, so a batch needs no second sync. It fits a sector, so it cannot be torn.
type mark struct{ vfs.File }

func openMark(disk vfs.FS, dir string) (mark, error) {
	f, err := disk.OpenReadWrite(disk.PathJoin(dir, markName), vfs.WriteCategoryUnspecified)
	if err != nil {
		return mark{}, err
	}
	names, err := disk.OpenDir(dir)
	if err == nil {
		err = errors.Join(names.Sync(), names.Close())
	}
	if err != nil {
		return mark{}, errors.Join(err, f.Close())
	}
	return mark{f}, nil
}

func encodeMark(number uint64) []byte {
	b := binary.BigEndian.AppendUint64(nil, number)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

func (m mark) set(number uint64) error {
	_, err := m.WriteAt(encodeMark(number), 0)
	return err
}

// get returns 0 if the first write has not reached the disk.
func (m mark) get() (uint64, error) {
	b := make([]byte, len(encodeMark(0)))
	if n, err := m.ReadAt(b, 0); err != nil && err != io.EOF {
		return 0, err
	} else if n < len(b) || slices.Max(b) == 0 {
		return 0, nil
	}
	number := binary.BigEndian.Uint64(b)
	if !slices.Equal(b, encodeMark(number)) {
		return 0, fmt.Errorf("the file %s is corrupt", markName)
	}
	return number, nil
}

// Close brings the disk up to date.
func (m mark) Close() error { return errors.Join(m.Sync(), m.File.Close()) }
