package storage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
)

// listMark tells apart the log records of the two formats in which the log was in the database:
//   - Version 2: a record is listMark, followed by successive entries, each preceded by its length
//     as a varint. The key of the record has the index of the first entry.
//   - Version 1: a record is one encoded entry. It never begins with listMark, because a protobuf
//     message begins with a field number, and there is no field 0.
const listMark byte = 0

// openRecord decodes a log record. It returns the index in the record's key, and the entries. The
// first entry should have that index.
func openRecord(key, value []byte) (first uint64, entries []*raftpb.Entry, err error) {
	payload, err := open(key, value)
	if err != nil {
		return 0, nil, err
	}
	if len(key) != 1+8 {
		return 0, nil, errors.New("the record's key is not a valid log entry key")
	}
	list, isList := bytes.CutPrefix(payload, []byte{listMark})
	if !isList && len(payload) > 0 {
		list = protowire.AppendBytes(nil, payload)
	}
	for len(list) > 0 {
		encoded, size := protowire.ConsumeBytes(list)
		if size < 0 {
			return 0, nil, protowire.ParseError(size)
		}
		e := &raftpb.Entry{}
		if err := proto.Unmarshal(encoded, e); err != nil {
			return 0, nil, err
		}
		entries, list = append(entries, e), list[size:]
	}
	if len(entries) == 0 {
		return 0, nil, errors.New("the log record contains no entries")
	}
	return binary.BigEndian.Uint64(key[1:]), entries, nil
}

// readLog calls add with each entry after the index start, in order. It checks that there are no
// gaps. The first record may also have entries up to start, which readLog skips.
func readLog(iter *pebble.Iterator, start uint64, add func(*raftpb.Entry) error) error {
	next := start + 1
	damaged := func(what string, err error) error { return corrupt(fmt.Sprintf("entry %d", next), what, err) }
	misplaced := func(found uint64) error {
		return damaged(fmt.Sprintf("the log has entry %d in place of the expected entry", found), nil)
	}
	for ok := iter.First(); ok; ok = iter.Next() {
		value, err := iter.ValueAndErr()
		if err != nil {
			return err
		}
		index, entries, err := openRecord(iter.Key(), value)
		if err != nil {
			return damaged("the log record is corrupt", err)
		}
		for _, e := range entries {
			switch {
			case index > start && index != next:
				return misplaced(index)
			case e.GetIndex() != index:
				return misplaced(e.GetIndex())
			case index > start:
				if err := add(e); err != nil {
					return err
				}
				next++
			}
			index++
		}
	}
	return iter.Error()
}
