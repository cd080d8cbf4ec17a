// Package sqlitefile validates raftsql backups and other SQLite database files, without depending on SQLite.
//
// A raftsql backup is a database file with a checksum trailer, called the seal, after its last page. SQLite ignores
// the trailer. It consists of "raftsql1", the change counter from the database header, and the big-endian CRC-32C
// of all pages. If SQLite modifies the file, it increments the counter in the header. The trailer then no longer
// applies, and the file is treated as an ordinary database. A backup of a diverged member has "raftsqlD" instead.
package sqlitefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
)

// Magic is the string that every SQLite database file starts with.
const Magic = "SQLite format 3\x00"

// A seal begins with one of these. Release 0.14 takes the second for a corrupt seal, and so refuses it.
const sealMagic, divergedMagic = "raftsql1", "raftsqlD"

// ErrDiverged says that a backup is intact, but from a member whose state may have diverged.
var ErrDiverged = errors.New("the backup is from a member that may have diverged")

// The header of a database has these fields.
const (
	atPageSize = 16
	// atVersions has two bytes, which are 2 in WAL mode.
	atVersions = 18
	atCounter  = 24
	atPages    = 28
	// atValidFor has the counter, too, if the number of pages is right.
	atValidFor = 92
	headerSize = 100
)

// sealer computes the seal of the pages that it gets.
type sealer struct {
	header []byte
	sum    hash.Hash32
}

func newSealer() *sealer { return &sealer{sum: crc32.New(crc32.MakeTable(crc32.Castagnoli))} }

func (s *sealer) Write(b []byte) (int, error) {
	s.header = append(s.header, b[:min(len(b), headerSize-len(s.header))]...)
	return s.sum.Write(b)
}

func (s *sealer) seal(magic string) []byte {
	return s.sum.Sum(append([]byte(magic), s.header[atCounter:][:4]...))
}

var errNoDatabase = errors.New("the input is not a database in SQLite's file format. If it is compressed or encrypted, unpack it; " +
	"if it is a SQL dump, load it into a database file with sqlite3")

// Seal writes a raftsql backup to w. It calls write to produce the SQLite database file, and appends a checksum
// trailer.
func Seal(w io.Writer, write func(io.Writer) error) error { return sealWith(sealMagic, w, write) }

// SealDiverged is like [Seal], but marks the backup as that of a diverged member.
func SealDiverged(w io.Writer, write func(io.Writer) error) error {
	return sealWith(divergedMagic, w, write)
}

func sealWith(magic string, w io.Writer, write func(io.Writer) error) error {
	s := newSealer()
	if err := write(io.MultiWriter(w, s)); err != nil {
		return err
	}
	if len(s.header) < headerSize {
		return errNoDatabase
	}
	_, err := w.Write(s.seal(magic))
	return err
}

// Copy copies the pages of a SQLite database or raftsql backup from r to w, and reads r to EOF. sealed reports
// whether the input had a backup's checksum trailer. Copy fails if pages are missing or do not match that checksum.
// It also fails if changes may be in another file: if the database is in WAL mode, or if r is a file with a write-ahead
// log or journal next to it. After an error, discard the output. Only after [ErrDiverged] is it complete.
func Copy(w io.Writer, r io.Reader) (sealed bool, _ error) {
	origin, err := CopyOrigin(w, r)
	return origin == Sealed, err
}

// Origin is what the trailer of a file says about it.
type Origin int

const (
	// Unknown means that the file has no trailer. SQLite also overwrites the trailer if it adds a page to a backup.
	Unknown Origin = iota
	// Unsealed means that the file comes from raftsql, but its checksum does not apply: it was edited or salvaged.
	Unsealed
	// Sealed means that the file is an unmodified backup.
	Sealed
)

// UnsealedTrailer may follow the last page of a file. It gives the origin [Unsealed], like the seal of an edited backup.
const UnsealedTrailer = sealMagic + "unsealed"

// CopyOrigin is like [Copy], but also recognizes an edited backup.
func CopyOrigin(w io.Writer, r io.Reader) (Origin, error) {
	if f, is := r.(interface{ Name() string }); is {
		if err := requireAlone(f.Name()); err != nil {
			return Unknown, err
		}
	}
	header, err := io.ReadAll(io.LimitReader(r, headerSize))
	if err != nil {
		return Unknown, err
	}
	size, err := sizeOf(header)
	if err != nil {
		return Unknown, err
	}
	s := newSealer()
	if n, err := io.CopyN(io.MultiWriter(w, s), io.MultiReader(bytes.NewReader(header), r), size); err == io.EOF {
		return Unknown, fmt.Errorf("the database is corrupt: the file ends after %d of %d bytes", n, size)
	} else if err != nil {
		return Unknown, err
	}
	origin, err := checkSeal(r, s)
	if inWALMode := bytes.Contains(header[atVersions:][:2], []byte{2}); inWALMode && err == nil && origin != Sealed {
		return Unknown, errWALMode
	}
	return origin, err
}

// Nothing in a database file shows whether its write-ahead log was empty.
var errWALMode = errors.New("the database is in WAL mode, so its newest rows may be in the write-ahead log (-wal) of the " +
	"original file: copy the original with VACUUM INTO, and use that copy")

// checkSeal reads the rest of r, after the last page. If a seal is there, it must be that of s.
func checkSeal(r io.Reader, s *sealer) (Origin, error) {
	magic, want := sealMagic, s.seal(sealMagic)
	found, err := io.ReadAll(io.LimitReader(r, int64(len(want))))
	if err != nil {
		return Unknown, err
	}
	if bytes.HasPrefix(found, []byte(divergedMagic)) {
		magic, want = divergedMagic, s.seal(divergedMagic)
	}
	sealed := bytes.HasPrefix(found, want[:len(want)-crc32.Size])
	cut := len(found) > 0 && bytes.HasPrefix(want, found)
	if (sealed || cut) && !bytes.Equal(found, want) {
		return Unknown, errors.New("the backup is corrupt: its checksum is wrong or incomplete")
	}
	// SQLite itself may leave whole pages behind the last one, or a former seal.
	more, err := io.Copy(io.Discard, r)
	hasSizeOfSeal := more == 0 && len(found) == len(want)
	if err == nil && hasSizeOfSeal && !bytes.HasPrefix(found, []byte(magic)) {
		return Unknown, errors.New("the backup is corrupt: its checksum trailer is overwritten, possibly by a crash " +
			"while the backup was being copied")
	}
	if err == nil && sealed && magic == divergedMagic {
		err = ErrDiverged
	}
	switch {
	case sealed:
		return Sealed, err
	case hasSizeOfSeal:
		return Unsealed, err
	}
	return Unknown, err
}

func sizeOf(header []byte) (int64, error) {
	switch {
	case len(header) == 0:
		return 0, errors.New("the input is empty, and not a database")
	case !bytes.HasPrefix(header, []byte(Magic)):
		return 0, errNoDatabase
	case len(header) < headerSize:
		return 0, errors.New("the database is corrupt: the file ends within its header")
	}
	page := int64(binary.BigEndian.Uint16(header[atPageSize:]))
	pages := int64(binary.BigEndian.Uint32(header[atPages:]))
	const minPage, maxPage = 512, 1 << 16
	if page == 1 { // maxPage does not fit into the field
		page = maxPage
	}
	countIsValid := pages != 0 && bytes.Equal(header[atCounter:][:4], header[atValidFor:][:4])
	if page < minPage || !countIsValid {
		return 0, errors.New("the header of the database is corrupt, or was written by SQLite older than 3.7: copy " +
			"the database with VACUUM INTO, and use the copy")
	}
	return page * pages, nil
}

// requireAlone fails if a part of a database lies in another file.
func requireAlone(path string) error {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	for _, beside := range []struct{ suffix, name string }{{"-wal", "write-ahead log"}, {"-journal", "journal"}} {
		f, err := os.Open(path + beside.suffix)
		if err != nil && !errors.Is(err, os.ErrPermission) {
			continue
		}
		first := []byte{0} // a journal that is not in use is empty, or begins with zeros
		if err == nil {
			_, err = f.Read(first)
			_ = f.Close() // it was only read
		}
		if first[0] != 0 || err != nil && err != io.EOF {
			return fmt.Errorf("the %s %s may hold changes that the database lacks: copy the database with VACUUM INTO, "+
				"and use the copy", beside.name, path+beside.suffix)
		}
	}
	return nil
}
