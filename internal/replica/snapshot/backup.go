package snapshot

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strings"
	"time"

	"github.com/raft/raft/internal/sys/fileread"
	"github.com/raft/raft/raftlog"
)

// A backup has the format of a snapshot file (file.go), but begins with backupMagic, and names no members.
//
// Its first block is a Backup as JSON.
const backupMagic = "rbackup1"

// divergedMagic begins a backup that is Diverged. Release 0.14 would ignore that field, but refuses this magic.
const divergedMagic = "rbackupD"

// Backup describes a backup.
type Backup struct {
	Cluster      string
	Group, Index uint64
	Taken        time.Time
	// Diverged: the state differed from that of other members at the last comparison.
	Diverged bool
}

// WriteBackup writes a backup of the state that `write` writes.
func WriteBackup(w io.Writer, b Backup, write func(io.Writer) error) error {
	magic := backupMagic
	if b.Diverged {
		magic = divergedMagic
	}
	s, err := newSnapshotWriter(w, magic, &snapshotHeader{Cluster: b.Cluster, Group: b.Group, Index: b.Index, Taken: b.Taken.UTC(), Diverged: b.Diverged})
	if err == nil {
		err = CallWrite(write, s)
	}
	if err != nil {
		return err
	}
	return s.finish()
}

// LacksState reports whether these bytes begin a backup, and hold no more than its header.
func LacksState(first []byte) bool {
	block, isBackup := bytes.CutPrefix(first, []byte(backupMagic))
	if !isBackup {
		block, isBackup = bytes.CutPrefix(first, []byte(divergedMagic))
	}
	return isBackup && (len(block) < blockHeader || uint32(len(block)-blockHeader) <= binary.LittleEndian.Uint32(block))
}

// ErrBackupDamaged says that a backup cannot be used.
var ErrBackupDamaged = errors.New("the backup is corrupt")

// ErrNoBackup says that the input does not begin like a backup.
var ErrNoBackup = errors.New("the input is not a backup in a recognized format. If it is compressed, unpack it")

type rawKey struct{}

// AllowRaw returns a context with which a restore also takes a raw snapshot. It is a context because the permission
// must pass through the program's own function, admin.Options.Restore.
func AllowRaw(ctx context.Context) context.Context { return context.WithValue(ctx, rawKey{}, true) }

// AllowsRaw reports whether a context comes from AllowRaw.
func AllowsRaw(ctx context.Context) bool { return ctx.Value(rawKey{}) != nil }

// ReadBackupOrRaw is like ReadBackup, but copies input that is no backup as it is. Then the description is nil.
func ReadBackupOrRaw(w io.Writer, r io.Reader) (*Backup, error) {
	in := bufio.NewReader(r)
	about, err := ReadBackup(w, in) // it only peeks at a bufio.Reader before it returns ErrNoBackup
	if errors.Is(err, ErrNoBackup) {
		_, err = io.Copy(w, in)
	}
	return about, err
}

// ReadBackup copies the state from a backup or a snapshot file to w, and describes its source. After an error, discard
// what was written.
func ReadBackup(w io.Writer, r io.Reader) (*Backup, error) {
	in := bufio.NewReader(r)
	first, err := in.Peek(len(backupMagic))
	magic := string(first)
	switch {
	case err != nil && err != io.EOF:
		return nil, err
	case magic == "":
		return nil, fmt.Errorf("%w: the file is empty", ErrBackupDamaged)
	case magic == backupMagic || magic == divergedMagic || magic == snapshotMagic:
	case strings.HasPrefix(backupMagic, magic):
		return nil, fmt.Errorf("%w: the file is truncated", ErrBackupDamaged)
	case resembles(magic, backupMagic) || resembles(magic, divergedMagic):
		return nil, fmt.Errorf("%w, or was written by a newer version: the file begins with %q", ErrBackupDamaged, magic)
	default:
		return nil, ErrNoBackup
	}
	return copyState(w, in, magic)
}

// resembles reports whether the text differs from a magic in at most one byte.
func resembles(text, magic string) bool {
	same := 0
	for i := range len(text) {
		if text[i] == magic[i] {
			same++
		}
	}
	return same >= len(magic)-1
}

func copyState(w io.Writer, in *bufio.Reader, magic string) (*Backup, error) {
	s, err := newReader(in, magic, ErrBackupDamaged)
	if err != nil {
		return nil, err
	}
	if s.header.Diverged != (magic == divergedMagic) {
		return nil, fmt.Errorf("%w: its header does not fit its first bytes, %q", ErrBackupDamaged, magic)
	}
	if s.header.Stateless {
		return nil, errors.New("this snapshot file holds no state, because it was written for a state machine that " +
			"stores its data in separate files: restore from a backup instead")
	}
	if _, err := io.Copy(w, s); err != nil {
		return nil, err
	}
	if _, err := in.ReadByte(); err == nil {
		return nil, fmt.Errorf("%w: further bytes follow the end of the backup", ErrBackupDamaged)
	} else if err != io.EOF {
		return nil, err
	}
	return &Backup{Cluster: s.header.Cluster, Group: s.header.Group, Index: s.header.Index, Taken: s.header.Taken, Diverged: s.header.Diverged}, nil
}

// Spool is a temporary file for a state that is to be restored. OpenDir removes one that a crash has left.
type Spool struct {
	dir  *Dir
	name string
	file raftlog.File
	// sum lets Open notice if the disk has changed the bytes.
	sum  uint32
	size int64
}

// NewSpool makes an empty spool.
func (d *Dir) NewSpool() (*Spool, error) {
	name := filepath.Join(d.path, "restore-"+rand.Text()+unfinishedSuffix)
	f, err := d.create(name)
	if err != nil {
		return nil, err
	}
	return &Spool{dir: d, name: name, file: f}, nil
}

// Write implements io.Writer.
func (s *Spool) Write(b []byte) (int, error) {
	n, err := s.file.WriteAt(b, s.size)
	before := s.size
	s.size = s.size + int64(n)
	s.sum = crc32.Update(s.sum, castagnoli, b[:n])
	if err == nil && before/steadyPiece != s.size/steadyPiece {
		err = s.file.Sync() // see steadyWriter
	}
	return n, err
}

// Size returns the number of bytes that were written.
func (s *Spool) Size() int64 { return s.size }

// Open returns a reader for the content. It returns io.EOF only if the content was intact.
func (s *Spool) Open() io.Reader {
	return &spoolReader{r: fileread.Section(s.file, s.size), want: s.sum}
}

// Close deletes the file.
func (s *Spool) Close() error { return errors.Join(s.file.Close(), s.dir.fs.Remove(s.name)) }

type spoolReader struct {
	r         io.Reader
	sum, want uint32
}

func (r *spoolReader) Read(b []byte) (int, error) {
	n, err := r.r.Read(b)
	r.sum = crc32.Update(r.sum, castagnoli, b[:n])
	if err == io.EOF && r.sum != r.want {
		err = errors.New("the temporary copy of the backup was corrupted on disk: checksum mismatch")
	}
	return n, err
}

// Reserve makes a file that only takes up room, or deletes it for the size 0. RemoveParts deletes it, too. Errors are
// ignored: a disk without room for it will soon refuse the restore, and a file that is left does no harm.
func (d *Dir) Reserve(size int64) {
	name := filepath.Join(d.path, "reserve"+PartialSuffix)
	if size == 0 {
		_ = d.fs.Remove(name)
		return
	}
	f, err := d.create(name)
	if err != nil {
		return
	}
	block := make([]byte, snapshotBlock)
	_, _ = rand.Read(block) // a file system may compress zeros
	for at := int64(0); at < size && err == nil; at += snapshotBlock {
		_, err = f.WriteAt(block, at)
	}
	closeErr := f.Close()
	if err != nil || closeErr != nil {
		_ = d.fs.Remove(name)
	}
}
