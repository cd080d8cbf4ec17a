package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// formatVersion is the version of the keys and records that are written. All versions from
// oldestVersion on can be read.
const (
	formatVersion = 3
	oldestVersion = 1
	// logVersion is the first version with the log in separate files.
	logVersion = 3
)

// The first bytes of database keys. Numbers in keys are big-endian, so that they sort by value.
const (
	prefixMeta  byte = 0x01 // followed by a letter: see the keys below
	prefixLog   byte = 0x02 // only in format versions 1 and 2; followed by the index of the record's first entry
	prefixState byte = 0x03 // followed by the state's generation, then the key: see stateKey
	prefixEnd   byte = 0x04
)

var (
	keyIdentity = []byte{prefixMeta, 'i'}
	keyApplied  = []byte{prefixMeta, 'a'}
	// These keys exist only in format versions 1 and 2.
	keyHardState = []byte{prefixMeta, 'h'}
	keyLogStart  = []byte{prefixMeta, 'l'}
	keySequence  = []byte{prefixMeta, 's'}
)

// stateKey returns the database key for a key of the state machine. gen is the generation of the
// state: each received snapshot gets a new generation, and is stored next to the current state.
func stateKey(gen uint64, key []byte) []byte {
	b := make([]byte, 0, stateKeyPrefix+len(key))
	b = append(b, prefixState)
	b = binary.BigEndian.AppendUint64(b, gen)
	return append(b, key...)
}

// stateKeyPrefix is the number of bytes that stateKey adds before a key.
const stateKeyPrefix = 1 + 8

// Every record outside the state machine begins with a CRC-32C of four bytes. The checksum covers
// the key and the payload, so a record under the wrong key counts as damaged.
const sumSize = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func sum(key, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, payload)
}

var (
	errChecksum = errors.New("the checksum does not match")
	errShort    = errors.New("the record is too short")
)

// seal writes the checksum into the first bytes of record.
func seal(key, record []byte) {
	binary.LittleEndian.PutUint32(record, sum(key, record[sumSize:]))
}

// open checks the record, and returns its payload without copying it.
func open(key, record []byte) ([]byte, error) {
	if len(record) < sumSize {
		return nil, errShort
	}
	payload := record[sumSize:]
	if sum(key, payload) != binary.LittleEndian.Uint32(record) {
		return nil, errChecksum
	}
	return payload, nil
}

// putNumbers adds a record with these numbers to the batch.
func putNumbers(b *pebble.Batch, key []byte, numbers ...uint64) error {
	record := make([]byte, sumSize, sumSize+8*len(numbers))
	for _, n := range numbers {
		record = binary.LittleEndian.AppendUint64(record, n)
	}
	seal(key, record)
	return b.Set(key, record, nil)
}

func openNumbers(key, record []byte, numbers ...*uint64) error {
	payload, err := open(key, record)
	if err != nil {
		return err
	}
	if len(payload) != 8*len(numbers) {
		return fmt.Errorf("the stored record has %d bytes, expected %d", len(payload), 8*len(numbers))
	}
	for i, n := range numbers {
		*n = binary.LittleEndian.Uint64(payload[8*i:])
	}
	return nil
}

// openVersion returns the version of the format, which is the first number in the identity record.
func openVersion(record []byte) (uint64, error) {
	payload, err := open(keyIdentity, record)
	if err != nil {
		return 0, err
	}
	if len(payload) < 8 {
		return 0, errShort
	}
	return binary.LittleEndian.Uint64(payload), nil
}

func openMessage(key, record []byte, m proto.Message) error {
	payload, err := open(key, record)
	if err != nil {
		return err
	}
	return proto.Unmarshal(payload, m)
}

type applied struct {
	index, term uint64
	// gen is the generation of the current state. All keys of that state contain this number.
	gen uint64
	// conf is the configuration after the entry at index, or nil if there is none yet.
	conf *raftpb.ConfState
}

func putApplied(b *pebble.Batch, a applied) error {
	record := make([]byte, sumSize, sumSize+32)
	for _, n := range [...]uint64{a.index, a.term, a.gen} {
		record = protowire.AppendVarint(record, n)
	}
	if a.conf != nil {
		var err error
		record, err = proto.MarshalOptions{Deterministic: true}.MarshalAppend(append(record, 1), a.conf)
		if err != nil {
			return fmt.Errorf("storage: encode configuration: %w", err)
		}
	}
	seal(keyApplied, record)
	return b.Set(keyApplied, record, nil)
}

func openApplied(record []byte) (applied, error) {
	payload, err := open(keyApplied, record)
	if err != nil {
		return applied{}, err
	}
	var a applied
	for _, n := range [...]*uint64{&a.index, &a.term, &a.gen} {
		v, size := protowire.ConsumeVarint(payload)
		if size < 0 {
			return applied{}, errShort
		}
		*n, payload = v, payload[size:]
	}
	if len(payload) > 0 {
		a.conf = &raftpb.ConfState{}
		if err := proto.Unmarshal(payload[1:], a.conf); err != nil {
			return applied{}, err
		}
	}
	return a, nil
}
