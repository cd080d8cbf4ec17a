package repotests

import (
	"archive/zip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
	"github.com/raft/raft/internal/testing/tier"
)

// raftfsm/internal/samples/tutorial.go has the history of the directory.
func TestReleasedDirectoryOpens(t *testing.T) {
	tier.Long(t)
	program := build(t, root)
	released.Each(t, "0.11", func(t *testing.T, r released.Release) {
		archive, err := zip.OpenReader(released.Sample(t, r.Commit+".zip"))
		require.NoError(t, err)
		defer archive.Close()
		s := newService(t, 4711, t.TempDir())
		require.NoError(t, os.CopyFS(s.dir, archive))
		if id, err := os.ReadFile(filepath.Join(s.dir, "cluster")); err == nil { // samples up to 0.14 lack it
			_, err = fmt.Sscan(string(id), &s.cluster)
			require.NoError(t, err)
		}
		s.start(program, 1)

		want := map[string]string{"0": "", "1": "changed", "log/ü": "\x00\xff"}
		for i := 2; i < 20; i++ { // the first of these are only in the snapshot
			want[fmt.Sprint(i)] = fmt.Sprint("value ", i)
		}
		for key, value := range want {
			require.Equal(t, value, s.insist(1, "/read", key))
		}
		require.Equal(t, "changed", s.insist(1, "/write", "1=new"))
		answer, _ := s.post(1, "/members", "add=2&address="+s.address(2))
		require.Contains(t, answer, "member 2 was removed")
	})
}

// Each member is upgraded, rolled back, and upgraded again. It misses so many writes that it needs a snapshot.
func TestUpgradeOneByOne(t *testing.T) {
	tier.Long(t)
	next := build(t, root)
	old := build(t, released.Source(t, released.Last().Commit))
	s := newService(t, 4711, t.TempDir())
	if released.Last().Version != "0.14" { // 0.14 takes any id, and its clusters must keep theirs
		s.chooseClusterID(old)
	}
	s.bootstrap(old)
	written := 0
	write := func(id, count int) {
		s.insist(id, "/read", "key") // waits for a leader, without which a write may wait for its deadline
		for range count {
			s.insist(id, "/write", fmt.Sprint(written, "=", written))
			written++
		}
	}
	for _, program := range []string{next, old, next} {
		for id := 1; id <= 3; id++ {
			s.kill(id)
			write(1+id%3, 35)
			for range 60 { // snapshots are due by size
				s.insist(1+id%3, "/write", "filler="+strings.Repeat("x", 300))
			}
			s.start(program, id)
			write(id, 1)
		}
	}
	s.add(next, 4)
	for id := 1; id <= 4; id++ {
		for key := range written {
			require.Equal(t, fmt.Sprint(key), s.insist(id, "/read", fmt.Sprint(key)))
		}
	}
}
