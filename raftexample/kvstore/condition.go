package kvstore

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raft/raft/raftexample/api"
)

// ErrCondition: the condition was false, so the command had no effect. See ConditionError.
var ErrCondition = errors.New("kvstore: the condition does not hold")

// ConditionError says that the condition of a command was false. It matches ErrCondition.
type ConditionError struct {
	// Revision is the revision of the key, or 0 if the key did not exist.
	Revision uint64
}

func (e *ConditionError) Error() string {
	if e.Revision == 0 {
		return "the condition does not hold: there is no such key"
	}
	return fmt.Sprintf("the condition does not hold: the key has revision %d", e.Revision)
}

// Is matches ErrCondition.
func (e *ConditionError) Is(target error) bool { return target == ErrCondition }

// ConditionKind is the kind of a Condition.
type ConditionKind = api.ConditionKind

// The kinds of conditions.
const (
	IfAny      = api.IfAny
	IfAbsent   = api.IfAbsent
	IfPresent  = api.IfPresent
	IfRevision = api.IfRevision
)

// Condition is a condition for a command. If it is false when the command is applied, the command
// has no effect.
type Condition = api.Condition

// holds reports whether c is true for a key with this revision. A missing key has revision 0.
func holds(c Condition, revision uint64) bool {
	switch c.Kind {
	case IfAny:
		return true
	case IfAbsent:
		return revision == 0
	case IfPresent:
		return revision != 0
	case IfRevision:
		return revision != 0 && revision == c.Revision
	default:
		panic(fmt.Sprintf("kvstore: unknown condition kind %d", c.Kind))
	}
}

// maxConditionSize is the largest size of an encoded condition: the kind and the revision.
const maxConditionSize = 1 + binary.MaxVarintLen64

func encodeCondition(c Condition) []byte {
	return binary.AppendUvarint([]byte{byte(c.Kind)}, c.Revision)
}

// decodeCondition decodes a condition. If its kind was introduced by a newer version of this
// program, the error matches ErrUnknownCommand.
func decodeCondition(b []byte) (Condition, error) {
	if len(b) == 0 || b[0] == byte(IfAny) {
		return Condition{}, fmt.Errorf("%w: condition", ErrMalformed)
	}
	c := Condition{Kind: ConditionKind(b[0])}
	if c.Kind > IfRevision {
		return Condition{}, fmt.Errorf("%w: condition %d", ErrUnknownCommand, c.Kind)
	}
	d := decoder{data: b[1:]}
	c.Revision = d.number()
	if d.bad || len(d.data) > 0 {
		return Condition{}, fmt.Errorf("%w: condition", ErrMalformed)
	}
	return c, nil
}
