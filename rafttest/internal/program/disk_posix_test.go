//go:build slow

package program

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// errorClasses are the errors that a program can tell apart.
var errorClasses = []error{
	fs.ErrNotExist, fs.ErrExist, fs.ErrClosed, fs.ErrInvalid, fs.ErrPermission, io.EOF, raftlog.ErrLocked,
	syscall.ENOENT, syscall.EEXIST, syscall.ENOTDIR, syscall.EISDIR, syscall.ENOTEMPTY, syscall.EINVAL, syscall.EBUSY,
}

func classOf(err error) string {
	if err == nil {
		return "ok"
	}
	if errors.Is(err, syscall.EBADF) {
		err = fs.ErrClosed // raftlog.OS passes a closed file to fdatasync
	}
	class := fmt.Sprint("error ", os.IsNotExist(err), " ", os.IsExist(err), " ", err == io.EOF)
	for _, target := range errorClasses {
		if errors.Is(err, target) {
			class += "; " + target.Error()
		}
	}
	return class
}

// randomCalls uses a file system below dir. Its calls depend only on the seed, and on the results so far.
type randomCalls struct {
	*rand.Rand
	disk  raftlog.FS
	dir   string
	files []raftlog.File
	locks []io.Closer
}

func (c *randomCalls) name() string {
	var name string
	for range 1 + c.IntN(3)*c.IntN(3)/2 {
		name += "/" + string(rune('a'+c.IntN(3)))
	}
	return name
}

// unclean returns another spelling of a name.
func (c *randomCalls) unclean(name string) string {
	return strings.Replace(name, "/", pick(c.Rand, "/", "/", "//", "/./"), 1)
}

func (c *randomCalls) offset() int64 {
	return pick(c.Rand, 0, -1, c.Int64N(20), c.Int64N(2000), c.Int64N(100_000))
}

func (c *randomCalls) buffer() []byte {
	b := make([]byte, pick(c.Rand, 0, c.IntN(20), c.IntN(2000), c.IntN(40_000)))
	for i := range b {
		b[i] = byte(i + len(b))
	}
	return b
}

// step makes one call. It returns the kind of call, its arguments and results, and its error.
func (c *randomCalls) step() (kind, details string, err error) {
	if len(c.files) > 0 && c.IntN(2) == 0 {
		return c.useFile(max(0, len(c.files)-1-c.IntN(4)))
	}
	name := c.unclean(c.name())
	switch c.IntN(11) {
	case 0:
		return "MkdirAll", name, c.disk.MkdirAll(c.dir + name)
	case 1:
		name = pick(c.Rand, name, name+"/", "")
		names, err := c.disk.List(c.dir + name)
		return "List", fmt.Sprint(name, names), err
	case 2, 3, 4:
		create := c.IntN(3) > 0
		f, err := c.disk.Open(c.dir+name, create)
		if err == nil {
			c.files = append(c.files, f)
		}
		return "Open", fmt.Sprint(name, " ", create), err
	case 5, 6:
		from, to := c.name(), c.name()
		return "Rename", from + " " + to, c.disk.Rename(c.dir+from, c.dir+to)
	case 7, 8:
		return "Remove", name, c.disk.Remove(c.dir + name)
	case 9:
		return "SyncDir", name, c.disk.SyncDir(c.dir + name)
	}
	if len(c.locks) > 0 && c.IntN(3) == 0 {
		i := c.IntN(len(c.locks))
		return "Unlock", fmt.Sprint(i), c.locks[i].Close()
	}
	return "Lock", name, c.lock(c.dir + name)
}

// lock also empties the file, in which only the real lock stores the id of the process.
func (c *randomCalls) lock(name string) error {
	lock, err := c.disk.Lock(name)
	if err != nil {
		return err
	}
	c.locks = append(c.locks, lock)
	f, err := c.disk.Open(name, false)
	if err != nil {
		return err
	}
	return errors.Join(truncate(f, 0), f.Close())
}

func truncate(f raftlog.File, size int64) error {
	return f.(interface{ Truncate(int64) error }).Truncate(size)
}

func (c *randomCalls) useFile(i int) (kind, details string, err error) {
	f, b, offset := c.files[i], c.buffer(), c.offset()
	details = fmt.Sprint("file ", i, ", ", len(b), " bytes at ", offset)
	switch c.IntN(12) {
	case 0, 1, 2:
		n, err := f.WriteAt(b, offset)
		return "WriteAt", fmt.Sprint(details, ": ", n), err
	case 3, 4, 5:
		n, err := f.ReadAt(b, offset)
		return "ReadAt", fmt.Sprintf("%s: %d, checksum %x", details, n, crc32.ChecksumIEEE(b[:n])), err
	case 6, 7:
		return "Truncate", details, truncate(f, offset)
	case 8, 9:
		size, err := f.Size()
		return "Size", fmt.Sprint("file ", i, ": ", size), err
	case 10:
		return "Sync", fmt.Sprint("file ", i), f.Sync()
	}
	return "Close", fmt.Sprint("file ", i), f.Close()
}

func (c *randomCalls) close() {
	for _, f := range c.files {
		_ = f.Close() // it may be closed already
	}
	for _, lock := range c.locks {
		_ = lock.Close()
	}
}

func TestServerFSAgreesWithARealDirectory(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("Server.FS has the error numbers of Linux")
	}
	outcomes := map[string]bool{}
	for seed := range uint64(tier.Size(12, 500)) {
		dir := t.TempDir()
		simulated := &randomCalls{Rand: rand.New(rand.NewPCG(seed, 0)), disk: newDisk(newFiles(dir), func(memfs.OpKind) {}), dir: dir}
		actual := &randomCalls{Rand: rand.New(rand.NewPCG(seed, 0)), disk: raftlog.OS(), dir: t.TempDir()}
		var history []string
		for range 300 {
			kind, details, err := actual.step()
			outcomes[kind+": "+classOf(err)] = true
			want := kind + " " + details + ": " + classOf(err)
			kind, details, err = simulated.step()
			if got := kind + " " + details + ": " + classOf(err); got != want {
				t.Fatalf("seed %d:\n%s\nreal:      %s\nsimulated: %s", seed, strings.Join(history, "\n"), want, got)
			}
			history = append(history, want)
		}
		actual.close()
	}
	require.Len(t, outcomes, 44, "each call must succeed, and fail in each way that it can")
}
