// Package entry is the format of the calls in the log.
package entry

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"
)

// Kind says what an Entry does. It is stored in the log, so the meaning of a number must not change.
type Kind byte

const (
	// Call runs the command Name with Input.
	Call Kind = iota + 1
	// Tick runs the command Name, unless it has run within the last Number nanoseconds.
	Tick
	// Migrate runs Input as the migration with this Number, counted from 1, unless that has been done.
	Migrate
	// Announce stores Input, a list in JSON, as the abilities of the member with the id Number.
	Announce
	// Note is like Announce, for the switch to pages. Version 0.4 stops at it, and so cannot miss a pause.
	Note
)

// Entry is a command of the state machine. In the log, it consists of the Kind, Time and Number (8 bytes each,
// little-endian), Seed, Name and Key (each after a byte with its length), and Input.
type Entry struct {
	Kind Kind
	// Time is the clock of the proposer, in nanoseconds since 1970.
	Time   int64
	Number uint64
	Seed   [16]byte
	Name   string
	// Key is the hash of the key of a request that takes effect once, or empty.
	Key   string
	Input []byte
}

const fixedSize = 1 + 8 + 8 + len(Entry{}.Seed)

// Encode returns the bytes for the log.
func (e *Entry) Encode() []byte {
	b := append(make([]byte, 0, fixedSize+2+len(e.Name)+len(e.Key)+len(e.Input)), byte(e.Kind))
	b = binary.LittleEndian.AppendUint64(b, uint64(e.Time))
	b = append(binary.LittleEndian.AppendUint64(b, e.Number), e.Seed[:]...)
	for _, text := range []string{e.Name, e.Key} {
		b = append(append(b, byte(len(text))), text...)
	}
	return append(b, e.Input...)
}

// Decode reads the result of Encode. Input shares its memory with b.
func Decode(b []byte) (e Entry, _ error) {
	if len(b) < fixedSize || Kind(b[0]) < Call || Kind(b[0]) > Note {
		return e, fmt.Errorf("the log entry %.20q was written by another application, or by a newer version of raftsql", b)
	}
	e = Entry{Kind: Kind(b[0]), Time: int64(binary.LittleEndian.Uint64(b[1:])), Number: binary.LittleEndian.Uint64(b[9:]), Seed: [16]byte(b[17:])}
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

// Stamped returns the bytes for the log, with the present time and a random Seed.
func (e Entry) Stamped() []byte {
	e.Time = time.Now().UnixNano()
	_, _ = rand.Read(e.Seed[:]) // it never fails
	return e.Encode()
}
