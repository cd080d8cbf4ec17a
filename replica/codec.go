package replica

import (
	"fmt"

	commands "github.com/raft/raft/internal/replica/codec"
)

// codec turns commands into bytes, and back.
type codec[C any] struct{ commands commands.Codec[C] }

// newCodec chooses the encoding by the type of the commands. Its error matches ErrConfig.
func newCodec[C any]() (codec[C], error) {
	c, err := commands.New[C]()
	if err != nil {
		return codec[C]{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return codec[C]{c}, nil
}

// encode returns `room` unused bytes, followed by the encoded command. It fails if the command
// would not arrive as it was given.
func (c codec[C]) encode(room int, command C) ([]byte, error) {
	return c.commands.Encode(room, command)
}

// decode decodes a command. If strict is set, a field that C lacks is an error.
func (c codec[C]) decode(data []byte, strict bool) (C, error) { return c.commands.Decode(data, strict) }

// strictSeq is set in tag.seq if the command shows which fields its sender has used. Earlier
// versions of this package write all fields, and start their numbers below strictSeq. Their
// commands may hold fields that the program has dropped since. They ignore the bit when they read.
const strictSeq = 1 << 63

// firstSeq turns a random number into the number of a process's first proposal. It leaves room, so
// that the numbers never overflow.
func firstSeq(random uint64) uint64 { return strictSeq | random>>2 }

// strict reports whether a member must know all fields of the command with this tag.
func (t tag) strict() bool { return t.seq&strictSeq != 0 }
