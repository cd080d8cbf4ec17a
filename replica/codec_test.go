//go:build slow

package replica

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	commands "github.com/raft/raft/internal/replica/codec"
	"github.com/raft/raft/internal/replica/runner"
	"github.com/raft/raft/raftpb"
)

type binaryCommand struct{ n byte }

func (c binaryCommand) MarshalBinary() ([]byte, error) { return []byte{c.n}, nil }

func (c *binaryCommand) UnmarshalBinary(data []byte) error {
	if len(data) != 1 {
		return errors.New("not one byte")
	}
	c.n = data[0]
	return nil
}

type jsonCommand struct{ Key string }

type inner struct{ Size int }

// fullCommand has all kinds of fields that JSON keeps, and some that it leaves out on purpose.
type fullCommand struct {
	inner
	_     struct{}
	At    time.Time
	Next  *fullCommand
	cache int `json:"-"`
}

type ownJSON struct{ n int }

func (o *ownJSON) MarshalJSON() ([]byte, error) { return json.Marshal(o.n) }

func (o *ownJSON) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &o.n) }

type halfCommand struct{}

func (halfCommand) MarshalBinary() ([]byte, error) { return nil, nil }

// reencode encodes a command and decodes it again. It returns the encoded and the decoded command.
func reencode[C any](t *testing.T, c C) (string, C) {
	codec, err := commands.New[C]()
	require.NoError(t, err)
	b, err := codec.Encode(6, c)
	require.NoError(t, err)
	require.Equal(t, make([]byte, 6), b[:6])
	decoded, err := codec.Decode(b[6:], true)
	require.NoError(t, err)
	return string(b[6:]), decoded
}

// encodes checks how a command is encoded, and that decoding gives the same command.
func encodes[C any](t *testing.T, c C, want string) {
	t.Helper()
	raw, decoded := reencode(t, c)
	assert.Equal(t, want, raw)
	assert.Equal(t, c, decoded)
}

func TestCommandEncodingDependsOnType(t *testing.T) {
	encodes(t, []byte("as it is"), "as it is")
	encodes(t, binaryCommand{n: 'x'}, "x")
	encodes(t, &binaryCommand{n: 'y'}, "y")
	encodes(t, jsonCommand{Key: "k"}, `{"Key":"k"}`)
	encodes(t, ownJSON{n: 4}, "4")

	full := fullCommand{inner: inner{Size: 3}, At: time.Unix(5, 0).UTC(), Next: &fullCommand{}}
	_, f := reencode(t, full)
	assert.Equal(t, full, f)
	assert.Zero(t, f.cache)

	raw, message := reencode(t, &raftpb.Entry{Index: 5})
	assert.Equal(t, "\x18\x05", raw)
	assert.EqualValues(t, 5, message.Index)
}

func TestCommandMustBeDecodable(t *testing.T) {
	err := checkCommands[any]()
	assert.ErrorIs(t, err, ErrConfig)
	err = checkCommands[halfCommand]()
	assert.ErrorIs(t, err, ErrConfig)
}

func TestCommandWithUnexportedFieldsIsRefused(t *testing.T) {
	err := checkCommands[struct {
		Key string
		by  int
	}]()
	require.ErrorIs(t, err, ErrConfig)
	assert.ErrorContains(t, err, "the unexported field by of")

	type item struct{ price int }
	_ = item{}.price
	err = checkCommands[struct{ Items map[string][]*item }]()
	require.ErrorIs(t, err, ErrConfig)
	assert.ErrorContains(t, err, "the unexported field price of replica.item")
}

// checkCommands returns the error of Open for a machine with commands of this type.
func checkCommands[C any]() error {
	_, err := runner.NewTyped[Machine[C, int], C, int](nil, findExtras)
	return err
}
