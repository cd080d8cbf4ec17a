//go:build slow

package replica

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// feeTotal is a later version of total, whose commands have more fields.
type feeTotal struct{ sum }

type feeAddend struct {
	N, Fee uint64
	Note   json.RawMessage
}

func (s *feeTotal) Apply(a feeAddend) uint64 { s.n += a.N - a.Fee; return s.n }

func singleMember(t *testing.T) Config {
	return Config{ID: 1, Dir: t.TempDir(), Members: map[uint64]string{1: "127.0.0.1:0"}, Tick: 10 * time.Millisecond}
}

func TestCommandThatCannotBeDecodedHasNoEffect(t *testing.T) {
	m, err := Open(t.Context(), singleMember(t), &feeTotal{})
	require.NoError(t, err)
	defer m.Close()
	deep := strings.Repeat("[", 10_000) + strings.Repeat("]", 10_000)
	_, err = m.Do(t.Context(), feeAddend{N: 5, Note: json.RawMessage(deep)})
	require.ErrorIs(t, err, ErrNoEffect)
	got, err := m.Do(t.Context(), feeAddend{N: 1})
	require.NoError(t, err)
	require.EqualValues(t, 1, got)
}

// The later version writes a command, and the earlier version reads the log.
func TestCommandWithUnknownFieldStopsMember(t *testing.T) {
	t.Parallel()
	for _, fee := range []uint64{0, 3} {
		cfg := singleMember(t)
		later, err := Open(t.Context(), cfg, &feeTotal{})
		require.NoError(t, err)
		_, err = later.Do(t.Context(), feeAddend{N: 10, Fee: fee})
		require.NoError(t, err)
		require.NoError(t, later.Close())

		earlier, err := Open(t.Context(), cfg, &total{})
		if err == nil {
			err = earlier.Read(t.Context(), func(*total) {})
			_ = earlier.Close()
		}
		if fee == 0 {
			require.NoError(t, err)
			continue
		}
		require.ErrorAs(t, err, new(*ApplyError))
		require.ErrorContains(t, err, "command.Fee is set")
	}
}

// tally is a version of total that has dropped the field N.
type tally struct{ sum }

func (s *tally) Apply(struct{}) uint64 { s.n++; return s.n }

// The commands in the archive lack strictSeq.
func TestCommandOfEarlierFormatMayHaveDroppedField(t *testing.T) {
	m, err := Open(t.Context(), frozen(t, "format1", "member"), &tally{})
	require.NoError(t, err)
	defer m.Close()
	got, err := m.Do(t.Context(), struct{}{})
	require.NoError(t, err)
	require.Less(t, got, uint64(1275), "the log must hold commands after the snapshot")
}
