package raftlog_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Damage to the last write must not look like an interrupted write, which Open would drop.
func TestWriterConfirmsItsLastWrite(t *testing.T) {
	for name, end := range map[string]func(*raftlog.Writer){
		"when it is closed": (*raftlog.Writer).Close,
		"after a pause":     func(*raftlog.Writer) { time.Sleep(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				fs, log := newLog(t)
				writer := raftlog.NewWriter(log)
				defer writer.Close()
				var data []byte
				for index := uint64(1); index <= 2; index++ { // the second write needs a second timer
					time.Sleep(time.Second)
					data = bytes.Repeat([]byte{'a' + byte(index)}, 100)
					var b raftlog.Batch
					require.NoError(t, b.Save(log.Group(1), nil, []*raftpb.Entry{{Index: index, Term: 1, Data: data}}, nil))
					written := make(chan error, 1)
					writer.Submit(&b, func(err error) { written <- err })
					require.NoError(t, <-written)
				}
				end(writer)

				damaged := fs.Clone()
				name, size := newestFile(t, damaged)
				f, err := damaged.Open(name, false)
				require.NoError(t, err)
				content := make([]byte, size)
				_, err = f.ReadAt(content, 0)
				require.NoError(t, err)
				damaged.Flip(name, int64(bytes.Index(content, data)), 1)
				_, err = raftlog.Open(dir, options(damaged))
				require.ErrorAs(t, err, new(*raftlog.DamageError))
			})
		})
	}
}

func TestWriterAnswersEachBatchByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, log := newLog(t)
		writer := raftlog.NewWriter(log)
		var results []error
		submit := func(group, index uint64) {
			var b raftlog.Batch
			require.NoError(t, b.Save(log.Group(group), nil, []*raftpb.Entry{{Index: index, Term: 1}}, nil))
			writer.SubmitLater(&b, func(err error) { results = append(results, err) })
		}
		var skipped raftlog.Batch
		require.NoError(t, skipped.Save(log.Group(2), nil, []*raftpb.Entry{{Index: 1, Term: 1}}, nil))
		submit(1, 1)
		submit(2, 2) // follows a batch that is never written
		submit(3, 1)
		writer.Close()
		submit(4, 1)
		require.Len(t, results, 4)
		for i, want := range []error{nil, raftlog.ErrOrder, nil, raftlog.ErrClosed} {
			require.ErrorIs(t, results[i], want, "batch %d", i)
		}
	})
}
