package kvstore

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/raft/raft/raftexample/storage"
)

// MaxReplies is the number of idempotency keys that are remembered with their results. Each new key
// beyond that number replaces the oldest one. Members with different limits would get different
// states. So do not change the number without a new version of the encoding of replies.
const MaxReplies = 1 << 18

// ErrIdempotencyReuse: another request had the same idempotency key, so this one had no effect.
var ErrIdempotencyReuse = errors.New("kvstore: the idempotency key was used for another request")

// digest is a hash that identifies a request.
type digest [16]byte

func digestOf(c Command) (d digest) {
	h := sha256.New()
	b := appendBytes([]byte{byte(c.Op)}, c.Key)
	h.Write(appendBytes(b, encodeCondition(c.If)))
	h.Write(c.Value)
	copy(d[:], h.Sum(nil))
	return d
}

// reply is the stored result of a request with an idempotency key.
type reply struct {
	request digest
	// index is the index of the first attempt's entry.
	index   uint64
	outcome outcome
	// The meaning of revision depends on the result:
	//   - The condition was false: the revision that the key had.
	//   - A put with TellCreated has created the key: revisionCreated.
	//   - Otherwise: 0.
	revision uint64
}

// revisionCreated is a special value of reply.revision: the request succeeded, and created the key.
// Earlier versions of the program ignore this value.
const revisionCreated = 1

type outcome uint8

const (
	outcomeDone      outcome = 0
	outcomeDeleted   outcome = 1
	outcomeCondition outcome = 2
)

// An encoded reply has these fields: replyVersion, outcome, digest, index, revision.
const replyVersion = 1

const maxReplySize = 2 + len(digest{}) + 2*binary.MaxVarintLen64

func (r reply) encode() []byte {
	b := append(make([]byte, 0, maxReplySize), replyVersion, byte(r.outcome))
	b = append(b, r.request[:]...)
	return binary.AppendUvarint(binary.AppendUvarint(b, r.index), r.revision)
}

func decodeReply(b []byte) (reply, error) {
	const head = 2 + len(digest{})
	if len(b) < head || b[0] != replyVersion || outcome(b[1]) > outcomeCondition {
		return reply{}, fmt.Errorf("kvstore: a stored idempotency record of %d bytes is corrupt, or has an unknown format version", len(b))
	}
	r := reply{request: digest(b[2:head]), outcome: outcome(b[1])}
	d := decoder{data: b[head:]}
	r.index, r.revision = d.number(), d.number()
	if d.bad || len(d.data) > 0 {
		return reply{}, errors.New("kvstore: a stored idempotency record is corrupt")
	}
	return r, nil
}

func replyOf(c Command, res Result, index uint64) reply {
	r := reply{request: digestOf(c), index: index}
	if failed, ok := errors.AsType[*ConditionError](res.Err); ok {
		r.outcome, r.revision = outcomeCondition, failed.Revision
	} else if res.Deleted {
		r.outcome = outcomeDeleted
	} else if res.Created {
		r.revision = revisionCreated
	}
	return r
}

// result returns the stored result for c, a later command with the same idempotency key. If c
// differs from the first command, the result has the error ErrIdempotencyReuse.
func (r reply) result(c Command) Result {
	res := Result{ID: c.ID, Repeated: true, Index: r.index}
	switch {
	case r.request != digestOf(c):
		return Result{ID: c.ID, Err: ErrIdempotencyReuse}
	case r.outcome == outcomeCondition:
		res.Err = &ConditionError{Revision: r.revision}
	case r.outcome == outcomeDeleted:
		res.Deleted = true
	default:
		res.Created = r.revision == revisionCreated
	}
	return res
}

// replies finds and stores the results of requests with idempotency keys, during one call of Apply.
// If there are too many results, it removes the oldest.
type replies struct {
	store *storage.Store
	batch *storage.StateBatch
	limit uint64
	known *knownKeys

	loaded bool
	count  uint64
	// oldestIndex is a lower bound for the log index of the oldest reply. loadStoredKeys starts its
	// scan there, to skip deleted records.
	oldestIndex uint64
	// The replies that this batch has added, by idempotency key. A removed reply is nil.
	changed map[string]*reply
	// The idempotency keys that this batch has added and removed, in order, for knownKeys.commit.
	changes []keyChange
	// Two queues of idempotency keys, oldest first: storedKeys from earlier batches, addedKeys from
	// this batch. replies.forget removes from addedKeys only if no key of earlier batches is left.
	storedKeys, addedKeys []ordered
	// exhausted is true once loadStoredKeys has read all keys that earlier batches have stored.
	exhausted bool
}

type ordered struct {
	index uint64
	key   string
}

func replyKey(key []byte) []byte {
	return append([]byte{kindReply}, key...)
}

func orderKey(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindReplyOrder}, index)
}

// find returns the reply to an earlier attempt of a request, or nil.
func (r *replies) find(key []byte) (*reply, error) {
	if known, ok := r.changed[string(key)]; ok {
		return known, nil
	}
	if may, err := r.known.mayHave(r.store, key); err != nil || !may {
		return nil, err
	}
	record, err := r.store.Get(replyKey(key))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	known, err := decodeReply(record)
	return &known, err
}

// add stores a reply. If the number of replies then exceeds the limit, it removes the oldest one.
func (r *replies) add(key []byte, rep reply) error {
	if err := r.load(); err != nil {
		return err
	}
	r.change(string(key), &rep, 1)
	r.addedKeys = append(r.addedKeys, ordered{rep.index, string(key)})
	r.count++
	if err := r.batch.Set(replyKey(key), rep.encode()); err != nil {
		return err
	}
	if err := r.batch.Set(orderKey(rep.index), key); err != nil {
		return err
	}
	for r.count > r.limit {
		if err := r.forget(); err != nil {
			return err
		}
	}
	return nil
}

func (r *replies) change(key string, rep *reply, by int32) {
	if r.changed == nil {
		r.changed = make(map[string]*reply)
	}
	r.changed[key] = rep
	r.changes = append(r.changes, keyChange{key, by})
}

// forget removes the oldest reply.
func (r *replies) forget() error {
	if len(r.storedKeys) == 0 && !r.exhausted {
		if err := r.loadStoredKeys(); err != nil {
			return err
		}
	}
	queue := &r.storedKeys
	if len(r.storedKeys) == 0 {
		queue = &r.addedKeys
	}
	if len(*queue) == 0 {
		return fmt.Errorf("kvstore: the stored count of idempotency records is %d, but no records were found", r.count)
	}
	first := (*queue)[0]
	*queue = (*queue)[1:]
	r.change(first.key, nil, -1)
	r.count, r.oldestIndex = r.count-1, first.index+1
	if err := r.batch.Delete(replyKey([]byte(first.key))); err != nil {
		return err
	}
	return r.batch.Delete(orderKey(first.index))
}

// keysPerLoad is the number of keys that loadStoredKeys reads from the store in one call.
const keysPerLoad = 128

func (r *replies) loadStoredKeys() error {
	r.exhausted = true
	return r.store.Scan(orderKey(r.oldestIndex), []byte{kindReplyOrder + 1}, func(key, value []byte) (bool, error) {
		if len(r.storedKeys) == keysPerLoad {
			r.exhausted = false
			return false, nil
		}
		if len(key) != 1+8 {
			return false, fmt.Errorf("kvstore: an index key of the idempotency records has an invalid length of %d bytes", len(key))
		}
		r.storedKeys = append(r.storedKeys, ordered{binary.BigEndian.Uint64(key[1:]), string(bytes.Clone(value))})
		return true, nil
	})
}

// The record with the number of replies has these fields: countVersion, number, oldest index.
const countVersion = 1

func (r *replies) load() error {
	if r.loaded {
		return nil
	}
	r.loaded = true
	record, err := r.store.Get([]byte{kindReplyCount})
	if errors.Is(err, storage.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	r.count, r.oldestIndex, err = decodeCount(record)
	return err
}

func decodeCount(b []byte) (count, oldestIndex uint64, err error) {
	if len(b) == 0 || b[0] != countVersion {
		return 0, 0, errors.New("kvstore: the stored count of idempotency records is corrupt, or has an unknown format version")
	}
	d := decoder{data: b[1:]}
	count, oldestIndex = d.number(), d.number()
	if d.bad || len(d.data) > 0 {
		return 0, 0, errors.New("kvstore: the stored count of idempotency records is corrupt")
	}
	return count, oldestIndex, nil
}

func (r *replies) save() error {
	if !r.loaded {
		return nil
	}
	b := binary.AppendUvarint([]byte{countVersion}, r.count)
	return r.batch.Set([]byte{kindReplyCount}, binary.AppendUvarint(b, r.oldestIndex))
}
