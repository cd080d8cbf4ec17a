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

// holds reports whether c is true for a key with this revision. A missing key has revision 0.
func holds(c api.Condition, revision uint64) bool {
	switch c.Kind {
	case api.IfAny:
		return true
	case api.IfAbsent:
		return revision == 0
	case api.IfPresent:
		return revision != 0
	case api.IfRevision:
		return revision != 0 && revision == c.Revision
	default:
		panic(fmt.Sprintf("kvstore: unknown condition kind %d", c.Kind))
	}
}

// maxConditionSize is the largest size of an encoded condition: the kind and the revision.
const maxConditionSize = 1 + binary.MaxVarintLen64

func encodeCondition(c api.Condition) []byte {
	return binary.AppendUvarint([]byte{byte(c.Kind)}, c.Revision)
}

// decodeCondition decodes a condition. If its kind was introduced by a newer version of this
// program, the error matches ErrUnknownCommand.
func decodeCondition(b []byte) (api.Condition, error) {
	if len(b) == 0 || b[0] == byte(api.IfAny) {
		return api.Condition{}, fmt.Errorf("%w: condition", ErrMalformed)
	}
	c := api.Condition{Kind: api.ConditionKind(b[0])}
	if c.Kind > api.IfRevision {
		return api.Condition{}, fmt.Errorf("%w: condition %d", ErrUnknownCommand, c.Kind)
	}
	d := decoder{data: b[1:]}
	c.Revision = d.number()
	if d.bad || len(d.data) > 0 {
		return api.Condition{}, fmt.Errorf("%w: condition", ErrMalformed)
	}
	return c, nil
}
