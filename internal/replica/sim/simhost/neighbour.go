package simhost

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

// Neighbour is a group that only fills the log of a host, with the entries First to Last. All bytes
// of entry i are byte(i).
type Neighbour struct{ First, Last uint64 }

// idleGroup is one more group in the log of a host. It has no member, only entries that fill the
// files of the log. The simulator checks that none of them is lost or changed.
type idleGroup struct {
	*Neighbour
	log *raftlog.Log
	// waits is set once an append has failed because the log was full.
	waits bool
}

const (
	idleGroupID = 1 << 32
	// keptIdle is the least number of entries that stay in the log when old ones are removed.
	keptIdle = 12
)

func (i *idleGroup) fill(size int) error {
	if i.log.Full() != nil || i.waits {
		return nil
	}
	g := i.log.Group(idleGroupID)
	var b raftlog.Batch
	next := i.Last + 1
	entry := &raftpb.Entry{Index: next, Term: 1, Data: bytes.Repeat([]byte{byte(next)}, size)}
	if err := b.Save(g, nil, []*raftpb.Entry{entry}, nil); err != nil {
		return err
	}
	if next >= i.First+2*keptIdle {
		i.First += keptIdle
		if err := b.Compact(g, i.First-1); err != nil {
			return err
		}
	}
	if err := i.log.Write(&b); errors.Is(err, raftlog.ErrFull) {
		i.waits = true // append nothing more until a restart: without this entry, the log would have a gap
		return nil
	} else if err != nil {
		return err
	}
	i.Last = next
	return nil
}

// check returns an error if the log has lost entries.
func (i *idleGroup) check() error {
	g := i.log.Group(idleGroupID)
	last, err := g.LastIndex()
	if err != nil {
		return err
	}
	if last < i.Last {
		return fmt.Errorf("another group in the log ends at %d, but %d was durable", last, i.Last)
	}
	i.Last = last
	for n := i.First; n <= last; n++ {
		entries, err := g.Entries(n, n+1, 0)
		if err != nil {
			return fmt.Errorf("another group in the log has lost entry %d: %w", n, err)
		}
		if data := entries[0].Data; entries[0].Index != n || bytes.Count(data, []byte{byte(n)}) != len(data) {
			return fmt.Errorf("another group in the log has other bytes in entry %d", n)
		}
	}
	return nil
}
