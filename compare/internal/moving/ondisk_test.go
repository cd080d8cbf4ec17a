package moving

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// tally is the state of a machine for dragonboat. It counts commands, and skips an index that it has seen.
type tally struct{ Count, Last uint64 }

func (s *tally) update(index uint64) {
	if index > s.Last {
		s.Last = index
		s.Count++
	}
}

type tallyDisk struct {
	state     tally
	committed uint64 // the index of Commit, which is not state.Last
}

// ported follows the manual's recipe for dragonboat.
type ported struct {
	state tally
	at    replica.Position
	disk  *tallyDisk
}

func (p *ported) At(at replica.Position) { p.at = at }

func (p *ported) Apply([]byte) uint64 {
	p.state.update(max(p.state.Last+1, p.at.Index))
	return p.state.Count
}

func (p *ported) Snapshot() (func(io.Writer) error, error) {
	state := p.state
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (p *ported) Restore(r io.Reader) error { return json.NewDecoder(r).Decode(&p.state) }

func (p *ported) Applied() (uint64, error) {
	p.state = p.disk.state
	return p.disk.committed, nil
}

func (p *ported) Commit(index uint64) error {
	*p.disk = tallyDisk{state: p.state, committed: index}
	return nil
}

func (*ported) Sync() error { return nil }

func TestRecipeForDragonboatAppliesEachCommandOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var state io.Reader = strings.NewReader(`{"Count": 700, "Last": 1000}`)
		want := uint64(700)
		for _, step := range []string{"moved", "rebuilt"} {
			disk := &tallyDisk{}
			c := rafttest.NewCluster(t, 1, func(string) *ported { return &ported{disk: disk} }, quiet)
			count := func() {
				got, err := c.Member(1).Do(t.Context(), []byte("count"))
				require.NoError(t, err)
				want++
				require.Equal(t, want, got, step)
			}
			require.NoError(t, c.Member(1).RestoreRaw(t.Context(), state, &ported{disk: &tallyDisk{}}))
			count()
			synctest.Wait()
			durable := *disk
			count()
			c.Crash(1)
			*disk = durable // the crash undoes the last commit
			c.Start(1)
			count()

			c.Crash(1)
			_, err := replica.Recover(c.Dir(1))
			require.NoError(t, err)
			c.Start(1)
			count()
			state = backup(t, c.Member(1))
		}
	})
}
