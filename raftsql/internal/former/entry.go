package former

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// kind says what an entry does.
type kind byte

const (
	// kindCall runs the command Name with Input.
	kindCall kind = iota + 1
	// kindTick runs the command Name, unless it has run within the last Number nanoseconds.
	kindTick
	// kindMigrate runs Input as the migration with this Number, counted from 1, unless that has been done.
	kindMigrate
	// kindAnnounce stores Input, a list in JSON, as the abilities of the member with the id Number.
	kindAnnounce
	// kindNote is like kindAnnounce. Versions 0.5 to 0.14 paused the calls by it, to switch to pages.
	kindNote
)

// entry is stored as Kind, Time and Number (8 bytes each, little-endian), Seed, Name and Key (each after a byte with its
// length), and Input.
type entry struct {
	Kind kind
	// Time is the clock of the proposer, in nanoseconds since 1970.
	Time   int64
	Number uint64
	Seed   [16]byte
	Name   string
	// Key is the hash of the key of a request that takes effect once, or empty.
	Key   string
	Input []byte
}

const fixedSize = 1 + 8 + 8 + len(entry{}.Seed)

// decode reads an entry. Input shares its memory with b.
func decode(b []byte) (e entry, _ error) {
	if len(b) < fixedSize || kind(b[0]) < kindCall || kind(b[0]) > kindNote {
		return e, fmt.Errorf("a log entry of %d bytes was written by another application", len(b))
	}
	e = entry{Kind: kind(b[0]), Time: int64(binary.LittleEndian.Uint64(b[1:])), Number: binary.LittleEndian.Uint64(b[9:]), Seed: [16]byte(b[17:])}
	b = b[fixedSize:]
	for _, text := range []*string{&e.Name, &e.Key} {
		if len(b) == 0 || len(b) <= int(b[0]) {
			return e, errors.New("a log entry is truncated")
		}
		*text, b = string(b[1:][:b[0]]), b[1:][b[0]:]
	}
	e.Input = b
	return e, nil
}

// NeedsProgram reports whether an entry may change the program's tables.
func NeedsProgram(data []byte) (bool, error) {
	e, err := decode(data)
	return e.Kind != kindAnnounce && e.Kind != kindNote, err
}
