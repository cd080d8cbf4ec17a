package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Pebble's MANIFEST lists the tables of the database, as a log of changes. A crash may tear its
// last record, so Pebble treats any damaged record as the end of the MANIFEST. After damage in the
// middle, Pebble would silently open an old state of the database. That state may be impossible to
// bring up to date, because the Raft log may be compacted beyond it.
//
// To detect such damage, each MANIFEST has a sum file, with the length and the CRC-32C of the
// MANIFEST's synced part. A crash can tear only what follows that part, so a mismatch is damage.
//
// A sync of the MANIFEST returns to Pebble only after the sum file is synced, too. So the sum
// covers a change before Pebble deletes the files that this change has made obsolete.
const (
	manifestPrefix = "MANIFEST-"
	sumPrefix      = "SUM-"
	sumContent     = 8 + 4
)

// isManifest reports whether name is a MANIFEST, and returns the path of its sum file.
func isManifest(fs vfs.FS, name string) (sumPath string, ok bool) {
	number, ok := strings.CutPrefix(fs.PathBase(name), manifestPrefix)
	return fs.PathJoin(fs.PathDir(name), sumPrefix+number), ok
}

// manifestFile is a MANIFEST that is being written.
type manifestFile struct {
	vfs.File
	fs      vfs.FS
	sumPath string
	length  uint64
	hash    hash.Hash32
	sum     *slots // the sum file, or nil before the first sync
}

func (m *manifestFile) Write(p []byte) (int, error) {
	// The hash is updated first, because File.Write may change p.
	m.hash.Write(p)
	n, err := m.File.Write(p)
	m.length += uint64(n)
	return n, err
}

func (m *manifestFile) Sync() error {
	if err := m.File.Sync(); err != nil {
		return err
	}
	if m.sum == nil {
		// Create the sum file. The directory is synced before Pebble uses the MANIFEST: see
		// stopFS.Create.
		var err error
		if m.sum, _, err = openSlots(m.fs, m.sumPath, sumContent); err != nil {
			return err
		}
	}
	content := binary.LittleEndian.AppendUint64(nil, m.length)
	content = binary.LittleEndian.AppendUint32(content, m.hash.Sum32())
	if err := m.sum.write(content); err != nil {
		return err
	}
	return m.sum.file.Sync()
}

func (m *manifestFile) SyncData() error { return m.Sync() }

func (m *manifestFile) Close() error {
	err := m.File.Close()
	if m.sum != nil {
		err = errors.Join(err, m.sum.file.Close())
	}
	return err
}

// checkManifest compares the current MANIFEST of the database in dir with its sum file.
func checkManifest(fs vfs.FS, dir string) error {
	desc, err := pebble.Peek(dir, fs)
	if err != nil {
		return err
	}
	if !desc.Exists {
		return corrupt(dir, "the database has no MANIFEST file", nil)
	}
	sumPath, ok := isManifest(fs, desc.ManifestFilename)
	if !ok {
		return corrupt(dir, fmt.Sprintf("the current MANIFEST has the unexpected file name %s", desc.ManifestFilename), nil)
	}
	length, sum, err := readSum(fs, sumPath)
	if err != nil {
		return err
	}
	f, err := fs.Open(desc.ManifestFilename)
	if errors.Is(err, os.ErrNotExist) {
		return corrupt(desc.ManifestFilename, "the file is missing", nil)
	}
	if err != nil {
		return err
	}
	h := crc32.New(castagnoli)
	n, err := io.Copy(h, io.LimitReader(f, int64(length)))
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	if uint64(n) < length || h.Sum32() != sum {
		return corrupt(desc.ManifestFilename, fmt.Sprintf("the file is truncated or corrupt: read %d of the expected %d bytes, "+
			"with checksum %08x instead of %08x",
			n, length, h.Sum32(), sum), nil)
	}
	return nil
}

func readSum(fs vfs.FS, path string) (length uint64, sum uint32, err error) {
	if _, err := fs.Stat(path); err != nil {
		if errors.Is(err, os.ErrNotExist) {
			return 0, 0, corrupt(path, "the file is missing", nil)
		}
		return 0, 0, err
	}
	s, content, err := openSlots(fs, path, sumContent)
	if err != nil {
		return 0, 0, err
	}
	if err := s.file.Close(); err != nil {
		return 0, 0, err
	}
	if content == nil {
		return 0, 0, corrupt(path, "the file's checksum does not match", nil)
	}
	return binary.LittleEndian.Uint64(content), binary.LittleEndian.Uint32(content[8:]), nil
}
