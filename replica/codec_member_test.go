//go:build slow

package replica

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/internal/replica/wire"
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
		var failed *ApplyError
		require.ErrorAs(t, err, &failed)
		require.ErrorContains(t, err, "does not know that field")
		require.ErrorContains(t, errors.Unwrap(failed.Unwrap()), "command.Fee is set")
	}
}

// kinds is an earlier version of numbers. Its enum lacks some of their values.
type (
	numbers struct{ sum }
	kinds   struct{ sum }
)

func (*numbers) Apply(v *wrapperspb.Int32Value) int32 { return v.Value }
func (*kinds) Apply(f *typepb.Field) int32            { return int32(f.Kind) }

func TestCommandWithUnknownEnumValueStopsMember(t *testing.T) {
	t.Parallel()
	cfg := singleMember(t)
	later, err := Open(t.Context(), cfg, &numbers{})
	require.NoError(t, err)
	_, err = later.Do(t.Context(), wrapperspb.Int32(99))
	require.NoError(t, err)
	require.NoError(t, later.Close())

	earlier, err := Open(t.Context(), cfg, &kinds{})
	if err == nil {
		err = earlier.Read(t.Context(), func(*kinds) {})
		_ = earlier.Close()
	}
	require.ErrorAs(t, err, new(*ApplyError))
	require.ErrorContains(t, err, "command.kind has a value that the enum google.protobuf.Field.Kind lacks")
}

// The twin: earlier releases have committed such commands.
func TestStoredCommandMayHaveAnUnknownEnumValue(t *testing.T) {
	machine, err := runner.NewTyped[*kinds](&kinds{}, findExtras)
	require.NoError(t, err)
	data, err := proto.Marshal(wrapperspb.Int32(99))
	require.NoError(t, err)
	for name, seq := range map[string]uint64{"0.14": 1<<63 | (1<<62 - 1<<40), "before strict tags": 1<<63 - 1} {
		var got int32
		require.NoError(t, machine.Apply(data, wire.Tag{Origin: 1, Seq: seq}, &got), name)
		require.EqualValues(t, 99, got)
	}

	codec, err := NewCodec[*typepb.Field]()
	require.NoError(t, err)
	_, err = codec.Decode(data)
	require.Error(t, err)
	_, err = codec.DecodeOpen(data)
	require.NoError(t, err)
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
