package raftlog_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/race"
	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftlog/memfs"
)

// filesOf returns the paths of the files with this suffix, sorted.
func filesOf(t *testing.T, fs *memfs.FS, suffix string) (paths []string) {
	names, err := fs.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, suffix) {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}

func newestFile(t *testing.T, fs *memfs.FS) (name string, size int64) {
	name = slices.Max(filesOf(t, fs, ".log"))
	f, err := fs.Open(name, false)
	require.NoError(t, err)
	size, err = f.Size()
	require.NoError(t, err)
	return name, size
}

// removeMarks makes a log look as if a version without marks had written it.
func removeMarks(t *testing.T, fs *memfs.FS) {
	for _, name := range filesOf(t, fs, ".log") {
		f, err := fs.Open(name, false)
		require.NoError(t, err)
		_, err = f.WriteAt(make([]byte, 512), 512)
		require.NoError(t, err)
		require.NoError(t, f.Sync())
	}
	require.NoError(t, fs.Remove(filepath.Join(dir, "CREATED")))
	require.NoError(t, fs.SyncDir(dir))
}

func withOnDamage(fs *memfs.FS) raftlog.Options {
	opts := options(fs)
	opts.OnDamage = func(*raftlog.Group) {}
	return opts
}

// requireRefused checks that Open, with and without OnDamage, and Dump report the same damage.
func requireRefused(t *testing.T, fs *memfs.FS, what string) {
	t.Helper()
	var damage *raftlog.DamageError
	for _, opts := range []raftlog.Options{options(fs), withOnDamage(fs)} {
		_, err := raftlog.Open(dir, opts)
		require.ErrorAs(t, err, &damage, what)
	}
	var text strings.Builder
	require.ErrorIs(t, raftlog.Dump(&text, dir, options(fs)), raftlog.ErrDamaged, what)
	require.Contains(t, text.String(), damage.Reason, what)
}

// requireLossIsNoticed deletes ever more of the newest files, and cuts the newest one.
func requireLossIsNoticed(t *testing.T, fs *memfs.FS, lengths ...int64) {
	t.Helper()
	name, size := newestFile(t, fs)
	for _, length := range append(lengths, size-1) {
		cut := fs.Clone()
		cut.Truncate(name, length)
		requireRefused(t, cut, fmt.Sprintf("%s cut to %d", name, length))
	}
	fs = fs.Clone()
	for _, name := range slices.Concat(filesOf(t, fs, ".spare"), filesOf(t, fs, ".new")) {
		require.NoError(t, fs.Remove(name))
	}
	for _, name := range slices.Backward(filesOf(t, fs, ".log")) {
		require.NoError(t, fs.Remove(name))
		requireRefused(t, fs, "deleted from "+name)
	}
}

// history describes a log by the sizes of its entries.
type history struct {
	name      string
	sizes     []int
	compacted int // the log is compacted after every so many entries; 0 means never
}

var histories = []history{
	{name: "one file", sizes: []int{100, 100, 100}},
	{name: "several files", sizes: slices.Repeat([]int{20_000}, 8)},
	{name: "enlarged file", sizes: []int{100, 100_000}},
	{name: "after an enlarged file", sizes: []int{100_000, 100}},
	{name: "reused files", sizes: slices.Repeat([]int{25_000}, 13), compacted: 1},
	{name: "retired files", sizes: slices.Repeat([]int{25_000}, 11), compacted: 9},
}

// write returns the index of the last entry that was acknowledged.
func (h history) write(log *raftlog.Log) (last int, err error) {
	for _, size := range h.sizes {
		if err := save(log, 1, entry(last+1, size)); err != nil {
			return last, err
		}
		if last++; h.compacted > 0 && last%h.compacted == 0 {
			if err := write(log, func(b *raftlog.Batch) error { return b.Compact(log.Group(1), uint64(last)) }); err != nil {
				return last, err
			}
		}
	}
	return last, nil
}

func TestLostEndIsRefused(t *testing.T) {
	race.Skip(t)
	for _, h := range histories {
		for name, end := range map[string]func(*testing.T, *memfs.FS, *raftlog.Log){
			"closed":        func(t *testing.T, _ *memfs.FS, log *raftlog.Log) { require.NoError(t, log.Close()) },
			"power failure": func(_ *testing.T, fs *memfs.FS, _ *raftlog.Log) { fs.PowerFailure(nil, 0) },
			"upgraded": func(t *testing.T, fs *memfs.FS, _ *raftlog.Log) {
				fs.Kill()
				removeMarks(t, fs)
				openLog(t, fs)
				fs.PowerFailure(nil, 0)
			},
		} {
			t.Run(h.name+", "+name, func(t *testing.T) {
				fs, log := newLog(t)
				_, err := h.write(log)
				require.NoError(t, err)
				end(t, fs, log)
				lengths := []int64{0, 20, 36, 512, 520, 528, 4095, 30_000, 64<<10 - 1}
				for at := int64(4096); at < 4400; at += 8 { // includes the ends of small frames
					lengths = append(lengths, at)
				}
				requireLossIsNoticed(t, fs, lengths...)
			})
		}
	}
}

// An interrupted operation must neither cause a false alarm nor leave the log without protection.
func TestMarksAfterFaultAtEveryOperation(t *testing.T) {
	race.Skip(t)
	for _, h := range histories {
		for _, fault := range []error{memfs.ErrPower, errDisk} {
			t.Run(fmt.Sprint(h.name, ", ", fault), func(t *testing.T) {
				for number, reached := 1, true; reached; number += tier.Size(7, 1) {
					fs, last := memfs.New(), 0
					fs.Fault = func(op memfs.Op) error {
						if op.Number == number {
							return fault
						}
						return nil
					}
					if log, err := raftlog.Open(dir, options(fs)); err == nil {
						last, _ = h.write(log)
					}
					reached, fs.Fault = fs.Ops() >= number, nil
					if fs.Kill(); fault == memfs.ErrPower {
						fs.PowerFailure(rand.New(rand.NewPCG(uint64(number), 4)), 0.5)
					}
					log := openLog(t, fs)
					have, err := log.Group(1).LastIndex()
					require.NoError(t, err)
					require.GreaterOrEqual(t, int(have), last, "fault at %d", number)
					require.NoError(t, save(log, 2, entry(1, 10)))
					fs.PowerFailure(nil, 0)
					requireLossIsNoticed(t, fs)
					require.NoError(t, raftlog.Dump(io.Discard, dir, options(fs)), "fault at %d", number)
					require.Len(t, firstData(t, openLog(t, fs), 2), 10)
				}
			})
		}
	}
}

func TestPowerFailureWhileMarksAreAdded(t *testing.T) {
	race.Skip(t)
	for _, h := range histories {
		old, log := newLog(t)
		_, err := h.write(log)
		require.NoError(t, err)
		removeMarks(t, old)
		for number, reached := 1, true; reached; number++ {
			fs := old.Clone()
			powerOffAt(fs, number)
			_, _ = raftlog.Open(dir, options(fs))
			reached, fs.Fault = fs.Ops() >= number, nil
			fs.PowerFailure(rand.New(rand.NewPCG(uint64(number), 5)), 0.5)
			openLog(t, fs)
			fs.PowerFailure(nil, 0)
			requireLossIsNoticed(t, fs)
		}
	}
}

func TestCutFileWithoutMark(t *testing.T) {
	for _, tt := range []struct {
		name    string
		sizes   []int
		length  int64
		refused bool
	}{
		{"in the first page", []int{100}, 1000, true},
		{"before the first frame", []int{100}, 4096, true},
		{"in the first frame, below the smallest size of a file", []int{9000}, 8192, true},
		{"in a later frame", []int{100, 100_000}, 80_000, true},
		{"in a first frame that may have enlarged the file", []int{100_000}, 80_000, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			fs := memfs.New()
			opts := options(fs)
			opts.FileSize = 256 << 10
			log, err := raftlog.Open(dir, opts)
			require.NoError(t, err)
			_, err = history{sizes: tt.sizes}.write(log)
			require.NoError(t, err)
			require.NoError(t, log.Close())
			removeMarks(t, fs)
			name, _ := newestFile(t, fs)
			if fs.Truncate(name, tt.length); tt.refused {
				requireRefused(t, fs, name)
			} else {
				openLog(t, fs)
			}
		})
	}
}

// If an older file is cut short, the counts in the next file show which groups have lost data.
func TestCutOlderFile(t *testing.T) {
	for _, tt := range []struct {
		name   string
		length int64
		lost   bool
	}{{"in its frames", 30_000, true}, {"after its frames", 64<<10 - 1, false}} {
		t.Run(tt.name, func(t *testing.T) {
			fs := memfs.New()
			log, err := raftlog.Open(dir, withOnDamage(fs))
			require.NoError(t, err)
			require.NoError(t, save(log, 2, entry(1, 10)))
			_, err = history{sizes: slices.Repeat([]int{25_000}, 4)}.write(log)
			require.NoError(t, err)
			require.NoError(t, log.Close())
			fs.Truncate(filesOf(t, fs, ".log")[0], tt.length)

			_, err = raftlog.Open(dir, options(fs))
			require.ErrorContains(t, err, "truncated")
			log, err = raftlog.Open(dir, withOnDamage(fs))
			require.NoError(t, err)
			require.Equal(t, tt.lost, log.Group(1).Err() != nil)
			require.NoError(t, log.Group(2).Err())
		})
	}
}
