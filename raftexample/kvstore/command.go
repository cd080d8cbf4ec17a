package kvstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/raft/raft/raftexample/api"
)

// Limits of keys and values, in bytes. A key has at least one byte.
const (
	MaxKeySize   = 4 << 10
	MaxValueSize = 1 << 20
	// MaxIdempotencyKeySize limits the length of idempotency keys.
	MaxIdempotencyKeySize = 128
)

var (
	// ErrKeySize: the key is empty or longer than MaxKeySize.
	ErrKeySize = fmt.Errorf("kvstore: a key must have 1 to %d bytes", MaxKeySize)
	// ErrValueSize: the value is longer than MaxValueSize.
	ErrValueSize = fmt.Errorf("kvstore: a value may have at most %d bytes", MaxValueSize)
	// ErrIdempotencyKeySize: the idempotency key is longer than MaxIdempotencyKeySize.
	ErrIdempotencyKeySize = fmt.Errorf("kvstore: an idempotency key may have at most %d bytes", MaxIdempotencyKeySize)
	// ErrMalformed: the data of an entry cannot be decoded. A malformed command has no effect.
	ErrMalformed = errors.New("kvstore: malformed command")
	// ErrUnknownCommand: the command is of a newer version of this program. This member must stop
	// and be upgraded. If it skipped the command, its state would differ from that of others.
	ErrUnknownCommand = errors.New("kvstore: the command requires a newer version of raftexample")
)

// Op is the kind of a Command.
type Op uint8

const (
	// OpPut sets the value of a key.
	OpPut Op = 1
	// OpDelete removes a key.
	OpDelete Op = 2
)

func (op Op) String() string {
	switch op {
	case OpPut:
		return "put"
	case OpDelete:
		return "delete"
	default:
		return fmt.Sprintf("operation %d", uint8(op))
	}
}

// RequestID identifies a proposal. When the proposal is applied, the member that made it gets the
// result. The zero value means that no request waits for a result.
type RequestID struct {
	// Member is the member that has proposed the request.
	Member uint64
	// Seq is different for each request of that member.
	Seq uint64
}

// RequestIDs creates the request ids of one member. It may be used from several goroutines.
type RequestIDs struct {
	member uint64
	seq    atomic.Uint64
}

// NewRequestIDs returns a source of ids. The ids begin at a random number, so that they differ from
// the ids used before a restart. Entries with those old ids may still be applied, and must not be
// mistaken for new requests.
func NewRequestIDs(member uint64) *RequestIDs {
	r := &RequestIDs{member: member}
	r.seq.Store(rand.Uint64())
	return r
}

// Next returns a new id.
func (r *RequestIDs) Next() RequestID {
	for {
		if id := (RequestID{Member: r.member, Seq: r.seq.Add(1)}); id != (RequestID{}) {
			return id
		}
	}
}

// Command is the content of a normal entry.
type Command struct {
	Op Op
	ID RequestID
	// Key has 1 to MaxKeySize bytes.
	Key []byte
	// Value has at most MaxValueSize bytes; a delete has none.
	Value []byte
	// If is the condition. If it is false, the command has no effect.
	If api.Condition
	// Idempotency identifies a request over several attempts. Only the first attempt takes
	// effect. The others get the same result. If Idempotency is empty, every attempt takes effect.
	Idempotency []byte
	// TellCreated asks a put to report in Result.Created whether the key is new. This costs a
	// lookup of the key.
	TellCreated bool
}

// An encoded command of version 1 has the version, the operation, the request id, and fields. Each
// field has a tag, a length and that number of bytes.
//
// Later versions can add fields. The tag tells an older program what to do with an unknown field:
//   - Odd tag: skip the field. Use this for a field that may be ignored, such as a trace id.
//   - Even tag: refuse the command. Use this for a field that must be obeyed, such as a condition.
const (
	commandVersion   = 1
	fieldKey         = 2
	fieldValue       = 4
	fieldIf          = 6 // an encoded Condition
	fieldIdempotency = 8
	fieldTellCreated = 9 // a flag: the field is empty
)

// Encode encodes c as the data of a log entry. An error may match ErrKeySize, ErrValueSize or
// ErrIdempotencyKeySize.
func (c Command) Encode() ([]byte, error) {
	switch {
	case len(c.Key) == 0 || len(c.Key) > MaxKeySize:
		return nil, fmt.Errorf("%w, not %d", ErrKeySize, len(c.Key))
	case len(c.Value) > MaxValueSize:
		return nil, fmt.Errorf("%w, not %d", ErrValueSize, len(c.Value))
	case len(c.Idempotency) > MaxIdempotencyKeySize:
		return nil, fmt.Errorf("%w, not %d", ErrIdempotencyKeySize, len(c.Idempotency))
	case c.If.Kind > api.IfRevision:
		return nil, fmt.Errorf("kvstore: encode: unknown condition %d", c.If.Kind)
	case c.Op != OpPut && c.Op != OpDelete:
		return nil, fmt.Errorf("kvstore: encode: unknown %v", c.Op)
	case c.Op == OpDelete && len(c.Value) > 0:
		return nil, errors.New("kvstore: encode: a delete command must not have a value")
	}
	const overhead = 2 + 2*binary.MaxVarintLen64 + 5*(1+binary.MaxVarintLen64) + maxConditionSize
	b := make([]byte, 0, overhead+len(c.Key)+len(c.Value)+len(c.Idempotency))
	b = append(b, commandVersion, byte(c.Op))
	b = appendID(b, c.ID)
	b = appendField(b, fieldKey, c.Key)
	if len(c.Value) > 0 {
		b = appendField(b, fieldValue, c.Value)
	}
	if c.If.Kind != api.IfAny {
		b = appendField(b, fieldIf, encodeCondition(c.If))
	}
	if len(c.Idempotency) > 0 {
		b = appendField(b, fieldIdempotency, c.Idempotency)
	}
	if c.TellCreated {
		b = appendField(b, fieldTellCreated, nil)
	}
	return b, nil
}

func appendID(b []byte, id RequestID) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, id.Member), id.Seq)
}

func appendField(b []byte, tag byte, value []byte) []byte {
	return appendBytes(append(b, tag), value)
}

// DecodeCommand returns the command in data, or ErrMalformed or ErrUnknownCommand. The command
// shares the memory of data.
func DecodeCommand(data []byte) (Command, error) {
	if len(data) < 2 {
		return Command{}, fmt.Errorf("%w: %d bytes", ErrMalformed, len(data))
	}
	version, c := data[0], Command{Op: Op(data[1])}
	if version > commandVersion || version == commandVersion && c.Op > OpDelete {
		return c, fmt.Errorf("%w: version %d, %v", ErrUnknownCommand, version, c.Op)
	}
	if version != commandVersion || c.Op == 0 {
		return c, fmt.Errorf("%w: version %d, %v", ErrMalformed, version, c.Op)
	}
	d := decoder{data: data[2:]}
	c.ID = d.id()
	if err := c.decodeFields(&d); err != nil {
		return c, err
	}
	if d.bad || len(c.Key) == 0 || len(c.Key) > MaxKeySize || len(c.Value) > MaxValueSize ||
		len(c.Idempotency) > MaxIdempotencyKeySize {
		return c, fmt.Errorf("%w: fields", ErrMalformed)
	}
	return c, nil
}

func (c *Command) decodeFields(d *decoder) (err error) {
	for d.more() {
		switch tag, value := d.field(); {
		case tag == fieldKey:
			c.Key = value
		case tag == fieldValue:
			c.Value = value
		case tag == fieldIdempotency:
			c.Idempotency = value
		case tag == fieldTellCreated:
			c.TellCreated = true
		case tag == fieldIf && !d.bad:
			if c.If, err = decodeCondition(value); err != nil {
				return err
			}
		case tag%2 == 0 && !d.bad:
			return fmt.Errorf("%w: field %d", ErrUnknownCommand, tag)
		}
	}
	return nil
}

// decoder reads numbers and fields. If the input is truncated, it sets the flag decoder.bad.
type decoder struct {
	data []byte
	bad  bool
}

func (d *decoder) more() bool { return len(d.data) > 0 && !d.bad }

func (d *decoder) number() uint64 {
	v, n := binary.Uvarint(d.data)
	if n <= 0 {
		d.bad = true
		return 0
	}
	d.data = d.data[n:]
	return v
}

func (d *decoder) bytes() []byte {
	n := d.number()
	if d.bad || n > uint64(len(d.data)) {
		d.bad = true
		return nil
	}
	b := d.data[:n:n]
	d.data = d.data[n:]
	return b
}

func (d *decoder) id() RequestID { return RequestID{Member: d.number(), Seq: d.number()} }

func (d *decoder) field() (tag byte, value []byte) {
	tag, d.data = d.data[0], d.data[1:]
	return tag, d.bytes()
}
