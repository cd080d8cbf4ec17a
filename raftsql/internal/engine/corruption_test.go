package engine

import (
	"io"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// A member gives up its own blocks only for a peer that seems whole. The status is that of a real member.
func TestFlawedMemberDoesNotSeemWhole(t *testing.T) {
	for _, flaw := range []error{nil, raft.ErrDataLoss, syscall.EIO} {
		synctest.Test(t, func(t *testing.T) {
			var member *replica.Member[*Machine, []byte, Result]
			require.NoError(t, rafttest.NewNetwork(t, 1).Run(1, func(cfg replica.Config) (_ io.Closer, err error) {
				member, err = replica.Open(t.Context(), cfg, openMachine(t))
				return member, err
			}))
			require.NoError(t, member.Read(t.Context(), func(*Machine) {}))
			member.ReportFlaw(flaw)
			synctest.Wait()
			status := member.Status()
			require.Empty(t, status.Unready)
			require.NotZero(t, status.Leader)
			require.Equal(t, flaw == nil, seemsWhole(status), "%v: %q", flaw, status.Warnings)
		})
	}
}

func TestDamagedCommitMarkIsIgnored(t *testing.T) {
	var mark commitMark
	mark.set(pages.Disk{FS: memfs.New()}, 7)
	require.EqualValues(t, 7, decodeCommitMark(mark.data[:]))
	for at := range mark.data {
		wrong := mark.data
		wrong[at]++
		require.Zero(t, decodeCommitMark(wrong[:]))
		require.Zero(t, decodeCommitMark(mark.data[:at]))
	}
}
