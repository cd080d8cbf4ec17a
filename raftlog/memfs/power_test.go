package memfs_test

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftlog/memfs"
)

// half is the unit of offsets and sizes in a script: half a sector.
const half = 256

type fullFile interface {
	io.ReaderAt
	io.WriterAt
	Sync() error
	BeginSync() func() error
	Truncate(int64) error
	Size() (int64, error)
}

// script runs commands on a disk on which only the directory "." exists at first.
type script struct {
	*memfs.FS
	t *testing.T
	// begun holds the syncs that have begun, in order.
	begun []func() error
}

func newScript(t *testing.T) *script {
	s := &script{FS: memfs.New(), t: t}
	s.SeparateDirs = true
	s.DirExists = func(string) bool { return false }
	return s
}

func (s *script) run(commands string) {
	for command := range strings.SplitSeq(commands, ", ") {
		if command != "" {
			require.NoError(s.t, s.do(strings.Fields(command)), command)
		}
	}
}

func (s *script) open(name string) fullFile {
	f, err := s.Open(name, true)
	require.NoError(s.t, err)
	return f.(fullFile)
}

func (s *script) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	require.NoError(s.t, err)
	return n
}

// write stores each letter of text half times.
func (s *script) write(name string, at int64, text string) error {
	var data []byte
	for _, letter := range text {
		data = append(data, strings.Repeat(string(letter), half)...)
	}
	_, err := s.open(name).WriteAt(data, at*half)
	return err
}

func (s *script) do(word []string) error {
	switch name := word[1]; word[0] {
	case "put": // a file with a durable content
		require.NoError(s.t, s.write(name, 0, word[2]))
		return s.open(name).Sync()
	case "write":
		return s.write(name, s.number(word[2]), word[3])
	case "truncate":
		return s.open(name).Truncate(s.number(word[2]) * half)
	case "cut":
		s.Truncate(name, s.number(word[2])*half)
	case "sync":
		return s.open(name).Sync()
	case "failsync":
		s.Fault = func(memfs.Op) error { return syscall.EIO }
		require.ErrorIs(s.t, s.open(name).Sync(), syscall.EIO)
		s.Fault = nil
	case "begin":
		s.begun = append(s.begun, s.open(name).BeginSync())
	case "begindir":
		s.begun = append(s.begun, s.BeginSyncDir(name))
	case "finish":
		return s.begun[s.number(name)]()
	case "syncdir":
		return s.SyncDir(name)
	case "mkdir":
		return s.MkdirAll(name)
	case "mv":
		return s.Rename(name, word[2])
	case "rm":
		return s.Remove(name)
	default:
		return fs.ErrInvalid
	}
	return nil
}

// tree returns a text for each file and directory below dir, such as "d/ d/f=ab0". A 0 stands for zeros.
func tree(t *testing.T, files *memfs.FS, dir string) (all []string) {
	names, err := files.List(dir)
	require.NoError(t, err)
	for _, name := range names {
		name = path.Join(dir, name)
		f, err := files.Open(name, false)
		if err != nil {
			require.ErrorIs(t, err, syscall.EISDIR)
			all = append(append(all, name+"/"), tree(t, files, name)...)
			continue
		}
		data := make([]byte, 16*half)
		n, _ := f.ReadAt(data, 0)
		text := name + "="
		for piece := range slices.Chunk(data[:n], half) {
			text += string(max(piece[0], '0'))
		}
		all = append(all, text)
	}
	return all
}

func afterPowerFailure(t *testing.T, files *memfs.FS, seed uint64, survives float64) []string {
	after := files.Clone()
	after.PowerFailure(rand.New(rand.NewPCG(seed, 0)), survives)
	return tree(t, after, ".")
}

// Each case lists all states that a power failure may leave. It must reach each of them, and no other.
func TestPowerFailureLeavesExactlyTheAllowedStates(t *testing.T) {
	for _, tt := range []struct{ name, durable, then, want string }{
		{"sectors survive in any order", "put f aaaa", "write f 0 bbbb", "f=aaaa | f=aabb | f=bbaa | f=bbbb"},
		{"a write changes only its own bytes", "put f aa", "write f 1 b", "f=aa | f=ab"},
		{"a size survives without its data", "put f a", "write f 1 bc", "f=a | f=a0 | f=ab | f=a00 | f=ab0 | f=a0c | f=abc"},
		{"an empty file may get a name", "", "write f 0 a", " | f= | f=0 | f=a"},
		{"a sync of a file does not cover its name", "", "put f a", " | f=a"},
		{"a sync of a directory does not cover data", "", "write f 0 a, syncdir .", "f= | f=0 | f=a"},

		{"a truncation is unsynced", "put f ab", "truncate f 1", "f=a | f=ab"},
		{"an extension is unsynced", "put f a", "truncate f 3", "f=a | f=a00"},
		{"a synced truncation", "put f ab", "truncate f 1, truncate f 2, sync f", "f=a0"},
		{"a write overtakes a truncation", "put f aaaa", "truncate f 0, write f 0 bb", "f=aaaa | f=bbaa | f= | f=00 | f=bb"},
		{"a truncation follows a write", "put f a", "write f 1 b, truncate f 1, sync f", "f=a"},
		{"a failed sync loses data, but no truncation", "put f aaa", "write f 0 b, truncate f 2, failsync f, sync f", "f=aa"},
		{"nothing undoes an operator's cut", "put f aa", "write f 2 b, truncate f 4, cut f 1", "f=a"},

		{"a write during a sync", "put f aaaa", "write f 0 bb, begin f, write f 2 cc, finish 0", "f=bbaa | f=bbcc"},
		{"an overwrite during a sync", "put f a", "write f 0 b, begin f, write f 0 c, finish 0", "f=b | f=c"},
		{"a truncation during a sync", "put f aa", "write f 0 bb, begin f, truncate f 1, finish 0", "f=bb | f=b"},
		{"an unfinished sync", "put f a", "write f 0 b, begin f", "f=a | f=b"},
		{"the earlier sync ends first", "put f a", "write f 0 b, begin f, write f 0 c, begin f, finish 0", "f=b | f=c"},
		{"the later sync ends first", "put f a", "write f 0 b, begin f, write f 0 c, begin f, finish 1, finish 0", "f=c"},
		{"a creation during a sync", "", "put f a, begindir ., put g b, finish 0", "f=a | f=a g=b"},
		{"a rename during a sync", "", "put f a, begindir ., mv f g, finish 0", "f=a | g=a"},
		{"the later sync of a directory ends first", "", "put f a, begindir ., mv f g, syncdir ., finish 0", "g=a"},

		{"different names change in any order", "put f a", "put g b, rm f", "f=a | f=a g=b | g=b | "},
		{"a replacement is atomic", "put f a", "put g b, mv g f", "f=a | f=a g=b | f=b"},
		{"a rename overtakes the data", "put f a", "write g 0 b, mv g f, syncdir .", "f= | f=0 | f=b"},
		{"two renames give no second name", "put f a", "mv f g, mv g h", "f=a | g=a | h=a"},
		{"a new file does not displace a renamed one", "put f a", "mv f g, put f b", "f=a | g=a | f=b g=a"},

		{"a rename between directories", "mkdir d, put f a", "mv f d/f", "d/ f=a | d/ d/f=a"},
		{"the old name stays away", "mkdir d", "put d/f a, mv d/f f, syncdir ., syncdir d", "d/ f=a"},
		{"a sync of the target", "mkdir d", "put d/f a, mv d/f f, syncdir .", "d/ f=a"},
		{"a rename through a third directory", "mkdir d, mkdir e, put f a", "mv f d/f, mv d/f e/f, syncdir e", "d/ e/ e/f=a"},
		{"a rename into a new directory keeps the file", "put f a", "mkdir d, mv f d/f", "f=a | d/ f=a | d/ d/f=a"},
		{"a rename out of a removed directory keeps the file", "mkdir d/e, mkdir g, put d/e/f a", "mv d/e/f g/f, rm d/e, syncdir d", "d/ g/ g/f=a"},

		{"a new directory needs a sync of its parent", "", "mkdir d, put d/f a, syncdir d", " | d/ d/f=a"},
		{"also if its file came by a rename", "mkdir e", "mkdir d, put e/f a, mv e/f d/f, syncdir d", "e/ | d/ d/f=a e/"},
		{"each new level needs a sync", "", "mkdir d/e, syncdir .", "d/ | d/ d/e/"},
		{"a directory is renamed as a whole", "mkdir d, put d/f a", "mv d e", "d/ d/f=a | e/ e/f=a"},
		{"its rename does not cover its names", "", "mkdir d, put d/f a, mv d e, syncdir .", "e/ | e/ e/f=a"},
		{"a sync follows a renamed directory", "mkdir d", "put d/f a, mv d e, syncdir e", "d/ d/f=a | e/ e/f=a"},
		{"a removed directory comes back", "mkdir d, put d/f a", "rm d/f, rm d", "d/ d/f=a | d/ | "},
		{"a new directory does not inherit files", "mkdir d, put d/f a", "rm d/f, rm d, mkdir d, syncdir .", "d/"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScript(t)
			s.run(tt.durable)
			s.PowerFailure(rand.New(rand.NewPCG(0, 0)), 1)
			s.run(tt.then)
			got := map[string]bool{}
			for seed := range uint64(200) {
				got[strings.Join(afterPowerFailure(t, s.FS, seed, 0.5), " ")] = true
			}
			require.ElementsMatch(t, strings.Split(tt.want, " | "), slices.Collect(maps.Keys(got)))
		})
	}
}

// contents returns the sorted contents of the files of a tree.
func contents(tree []string) (all []string) {
	for _, line := range tree {
		if _, content, isFile := strings.Cut(line, "="); isFile {
			all = append(all, content)
		}
	}
	slices.Sort(all)
	return all
}

func TestPowerFailureAfterRandomRenamesLosesNoFile(t *testing.T) {
	for seed := range uint64(tier.Size(200, 10_000)) {
		r := rand.New(rand.NewPCG(seed, 1))
		name := func() string {
			return path.Join([]string{"a", "b", "c"}[r.IntN(3)], []string{"", "", "a", "b", "a/a"}[r.IntN(5)])
		}
		s, history := newScript(t), fmt.Sprint("seed ", seed)
		s.run("mkdir a/a, put a/b x, put a/a/a y, put b z, syncdir ., syncdir a, syncdir a/a")
		for range 40 {
			word := []string{[]string{"mv", "mv", "mv", "mv", "mkdir", "mkdir", "rm", "syncdir"}[r.IntN(8)], name(), name()}
			if s.do(word) == nil {
				history += fmt.Sprint(", ", word)
			}
		}
		before := tree(t, s.FS, ".")
		require.Equal(t, before, afterPowerFailure(t, s.FS, 0, 1), history)
		for crash := range uint64(10) {
			after := contents(afterPowerFailure(t, s.FS, crash, float64(crash)/10))
			require.Subset(t, after, contents(before), history)
			require.Equal(t, slices.Compact(slices.Clone(after)), after, "a file has two names: %s", history)
		}
		s.run("syncdir .")
		for _, line := range before {
			if dir, isDir := strings.CutSuffix(line, "/"); isDir {
				s.run("syncdir " + dir)
			}
		}
		require.Equal(t, before, afterPowerFailure(t, s.FS, 0, 0.5), history)
	}
}

// Without DirExists, a program need not create the directories that an operator could have made.
func TestPresumedDirectories(t *testing.T) {
	for _, tt := range []struct{ name, commands, want string }{
		{"a file's directory", "put d/e/f a, syncdir d/e", "d/ d/e/ d/e/f=a"},
		{"the parents of a new directory", "mkdir d/e, put d/e/f a, syncdir d/e, syncdir d", "d/ d/e/ d/e/f=a"},
		{"not the new directory", "mkdir d/e, put d/e/f a, syncdir d/e", "d/"},
		{"no parent below a new directory", "mkdir d, syncdir ., mkdir d/e/g, syncdir d/e", "d/"},
		{"the whole path of a presumed one", "mkdir d, put d/e/f a, syncdir d/e", "d/ d/e/ d/e/f=a"},
		{"a directory that was seen before", "syncdir d, mkdir d, put d/f a, syncdir d", "d/ d/f=a"},
		{"an empty one is not listed", "syncdir d, put e/f a, rm e/f, syncdir e", ""},
		{"an empty one leaves its name free", "syncdir d, put d a, syncdir .", "d=a"},
		{"one can be renamed", "put d/f a, syncdir d, mv d e, syncdir .", "e/ e/f=a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newScript(t)
			s.DirExists = nil
			s.run(tt.commands)
			require.Equal(t, tt.want, strings.Join(afterPowerFailure(t, s.FS, 0, 0), " "))
		})
	}
}

func TestDirectoryThatIsGoneIsNotPresumed(t *testing.T) {
	for _, commands := range []string{"mkdir d", "put d/f a, rm d/f, rm d, syncdir .", "put d/f a, mv d e, syncdir .", "put e/f a, mv e d"} {
		s := newScript(t)
		s.DirExists = nil
		s.run(commands)
		after := s.Clone()
		after.PowerFailure(nil, 0)
		_, err := after.List("d")
		require.ErrorIs(t, err, fs.ErrNotExist, commands)
	}
}

func TestFullOrDeadDiskRefusesTruncationsAndDirectories(t *testing.T) {
	s := newScript(t)
	s.Capacity = 2 * half
	s.run("put f a, truncate f 2, mkdir e")
	require.ErrorIs(t, s.open("f").Truncate(3*half), syscall.ENOSPC)
	s.Fault = func(memfs.Op) error { return memfs.ErrPower }
	require.ErrorIs(t, s.SyncDir("."), memfs.ErrPower)
	require.ErrorIs(t, s.open("f").Truncate(0), memfs.ErrPower)
	require.ErrorIs(t, s.MkdirAll("d"), memfs.ErrPower)
	require.ErrorIs(t, s.Remove("e"), memfs.ErrPower)
	require.Equal(t, []string{"e/", "f=a0"}, tree(t, s.FS, "."))
}
