package datadir

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/raftlog"
)

// etcdLog matches a file of etcd's write-ahead log.
var etcdLog = strings.Repeat("[0-9a-f]", 16) + "-" + strings.Repeat("[0-9a-f]", 16) + ".wal"

// foreignFiles are the usual names of the data of other Raft libraries, as patterns below Config.Dir.
var foreignFiles = []struct {
	library  string
	patterns []string
}{
	{"hashicorp/raft", []string{
		"raft.db", "wal-meta.db", "snapshots/[0-9]*-[0-9]*-[0-9]*",
		"raft/raft.db", "wal/wal-meta.db", "raft/wal/wal-meta.db", "raft/snapshots/[0-9]*-[0-9]*-[0-9]*",
	}},
	{"etcd", []string{etcdLog, "wal/" + etcdLog, "member/wal/" + etcdLog}},
	{"dragonboat", []string{"dragonboat.ds"}},
}

// WhyUnfit returns why a directory without a log is not the empty one that a new cluster needs, or "". The text names no path.
func WhyUnfit(dir string) string {
	if slices.Contains(strings.Split(filepath.ToSlash(filepath.Clean(dir)), "/"), "~") {
		return "its Dir names a directory ~, which only a shell expands: write the path in full"
	}
	found := listings{fs: disk.Of(dir), names: map[string][]string{}}
	for _, f := range foreignFiles {
		for _, pattern := range f.patterns {
			if name := found.match(dir, pattern); name != "" {
				return fmt.Sprintf("its Dir holds data of %s (%s), which a new cluster would ignore: choose an empty directory, "+
					"and migrate the state; or, if the file is your own, rename it and restart the member", f.library, name)
			}
		}
	}
	return ""
}

// listings reads each directory once.
type listings struct {
	fs    raftlog.FS
	names map[string][]string
}

// match returns the name of a file below dir that fits a pattern, or "".
func (l listings) match(dir, pattern string) string {
	if _, listed := l.names[dir]; !listed {
		l.names[dir], _ = l.fs.List(dir) // Dir may not exist yet, and a name in it may be a file
	}
	first, rest, nested := strings.Cut(pattern, "/")
	for _, name := range l.names[dir] {
		switch fits, _ := path.Match(first, name); {
		case fits && nested:
			return l.match(filepath.Join(dir, name), rest)
		case fits:
			return name
		}
	}
	return ""
}
