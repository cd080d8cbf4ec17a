package kvstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/storage"
	"github.com/raft/raft/raftpb"
)

// ErrNotFound: the key does not exist.
var ErrNotFound = errors.New("kvstore: key not found")

// Store is the state machine. All methods except Apply may be called from several goroutines at
// once.
type Store struct {
	st         *storage.Store
	maxReplies uint64
	// Only Apply uses this field.
	known *knownKeys
}

// New returns a state machine that stores its data in st.
func New(st *storage.Store) *Store {
	return &Store{st: st, maxReplies: MaxReplies, known: &knownKeys{seed: maphash.MakeSeed()}}
}

// Applied returns the index of the last applied entry.
func (s *Store) Applied() uint64 { return s.st.Applied() }

// WaitApplied waits until the entry at this index is applied. An error matches storage.ErrFailed or
// storage.ErrClosed, or comes from ctx.
func (s *Store) WaitApplied(ctx context.Context, index uint64) error {
	return s.st.WaitApplied(ctx, index)
}

// ConfState returns the applied configuration, or nil if there is none. It must not be changed.
func (s *Store) ConfState() *raftpb.ConfState { return s.st.ConfState() }

// Get returns the value of key, or ErrNotFound. This member's state may be old. For a linearizable
// read, first call ReadIndex of the raft.Node, and wait until the index that it returns is applied.
//
// Before Get allocates memory for the value, it calls admit, if not nil, with the size of the
// value. If admit returns an error, Get returns it. admit must return soon, and must not call the
// Store.
func (s *Store) Get(key []byte, admit func(size int) error) (value api.Value, err error) {
	if len(key) == 0 || len(key) > MaxKeySize {
		return api.Value{}, fmt.Errorf("%w, not %d", ErrKeySize, len(key))
	}
	err = s.st.Read(dataKey(key), func(record []byte) error {
		v, err := decodeValue(record)
		if err == nil && admit != nil {
			err = admit(len(v.Data))
		}
		if err != nil {
			return err
		}
		value = api.Value{Data: append([]byte{}, v.Data...), Revision: v.Revision}
		return nil
	})
	if errors.Is(err, storage.ErrNotFound) {
		return api.Value{}, ErrNotFound
	}
	return value, err
}

// Members returns the members of the cluster in the applied state, sorted by id.
func (s *Store) Members() (members []Member, err error) {
	conf, urls, err := s.readMembers()
	if err != nil {
		return nil, err
	}
	for _, id := range memberIDs(conf) {
		members = append(members, Member{ID: id, URL: urls[id], Learner: !isVoter(conf, id)})
	}
	return members, nil
}

// WasRemoved reports whether the member with this id was removed. It does not know removals
// that were applied by early versions of this program.
func (s *Store) WasRemoved(id uint64) (removed bool, err error) {
	err = s.st.Read(memberKey(id), func(url []byte) error {
		removed = len(url) == 0
		return nil
	})
	if errors.Is(err, storage.ErrNotFound) {
		return false, nil
	}
	return removed, err
}

// The kinds of keys in the state machine.
const (
	kindData   byte = 'k' // followed by the key; the value is encoded by encodeValue
	kindMember byte = 'm' // followed by the id, big-endian; the value is the URL, or empty if the member was removed

	kindReply      byte = 'i' // followed by the idempotency key; the value is a reply
	kindReplyOrder byte = 'o' // followed by the index of a reply, big-endian; the value is its idempotency key
	kindReplyCount byte = 'n' // followed by nothing; the value is the number of replies
)

func dataKey(key []byte) []byte {
	return append(append(make([]byte, 0, 1+len(key)), kindData), key...)
}

func memberKey(id uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kindMember}, id)
}

// An encoded value has these fields: valueVersion, revision, data.
const valueVersion = 1

// valueOverhead is the largest number of bytes that encodeValue adds to the data.
const valueOverhead = 1 + binary.MaxVarintLen64

func encodeValue(revision uint64, data []byte) []byte {
	b := make([]byte, 0, valueOverhead+len(data))
	b = binary.AppendUvarint(append(b, valueVersion), revision)
	return append(b, data...)
}

func decodeValue(record []byte) (api.Value, error) {
	if len(record) == 0 || record[0] != valueVersion {
		return api.Value{}, fmt.Errorf("kvstore: stored value of %d bytes does not have format version %d: the value is corrupt, "+
			"or in an unknown format", len(record), valueVersion)
	}
	revision, n := binary.Uvarint(record[1:])
	if n <= 0 {
		return api.Value{}, fmt.Errorf("kvstore: stored value of %d bytes has no revision, so it is corrupt", len(record))
	}
	return api.Value{Data: record[1+n:], Revision: revision}, nil
}

// readMembers returns the configuration and the members' URLs. A removed member has an empty URL.
func (s *Store) readMembers() (conf *raftpb.ConfState, urls map[uint64]string, err error) {
	view, err := s.st.View()
	if err != nil {
		return nil, nil, err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	urls = make(map[uint64]string)
	err = view.Scan([]byte{kindMember}, []byte{kindMember + 1}, func(key, value []byte) (bool, error) {
		if len(key) != 1+8 {
			return false, fmt.Errorf("kvstore: the key of a stored member record has an invalid length of %d bytes", len(key))
		}
		urls[binary.BigEndian.Uint64(key[1:])] = string(value)
		return true, nil
	})
	return view.Metadata().GetConfState(), urls, err
}

// Result is the result of an entry, for the request that proposed it.
type Result struct {
	ID RequestID
	// Index is the index of the entry. If Repeated is true, it is the index of the first attempt's
	// entry. After a put, Index is also the key's new revision.
	Index uint64
	// Deleted: the command was a delete, and the key existed.
	Deleted bool
	// Created: the command was a put with TellCreated, and the key did not exist.
	Created bool
	// Repeated: an earlier attempt of the same request has taken effect. This attempt had no
	// effect, and returns the result of the first one.
	Repeated bool
	// ConfState is the configuration after a configuration change, otherwise nil. It is read-only.
	ConfState *raftpb.ConfState
	// Err may match ErrMalformed, ErrCondition or ErrIdempotencyReuse. A command with an error had
	// no effect. A configuration change with a malformed context still takes effect, and only the
	// addresses in the context are ignored.
	Err error
}

// Apply applies committed entries, which must follow the last applied one without gaps. Apply
// returns a result for each entry with a request id. For each configuration change, it calls
// applyConf, which is the ApplyConfChange of the raft.Node. Keys, members, applied index and
// configuration become visible together at the end.
//
// After an error, nothing has become visible, and the member must stop.
func (s *Store) Apply(
	entries []*raftpb.Entry, applyConf func(raftpb.ConfChangeI) (*raftpb.ConfState, error),
) (results []Result, err error) {
	if len(entries) == 0 {
		return nil, nil
	}
	batch, err := s.st.NewStateBatch()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, batch.Close()) }()
	s.known.begin(s.st.Applied())
	a := application{
		store: s, batch: batch, applyConf: applyConf,
		replies: replies{store: s.st, batch: batch, limit: s.maxReplies, known: s.known},
	}
	for _, e := range entries {
		result, err := a.apply(e)
		if err != nil {
			return nil, fmt.Errorf("kvstore: apply entry %d: %w", e.GetIndex(), err)
		}
		if result.ID != (RequestID{}) {
			if !result.Repeated {
				result.Index = e.GetIndex()
			}
			results = append(results, result)
		}
	}
	if err := a.replies.save(); err != nil {
		return nil, err
	}
	first, last := entries[0].GetIndex(), entries[len(entries)-1].GetIndex()
	if err := batch.Commit(first, last, a.conf); err != nil {
		return nil, err
	}
	s.known.commit(a.replies.changes, last)
	return results, nil
}

// application holds the state of one call of Apply.
type application struct {
	store     *Store
	batch     *storage.StateBatch
	applyConf func(raftpb.ConfChangeI) (*raftpb.ConfState, error)
	// revisions has the revision of each key that the batch has changed. A deleted key maps to 0.
	revisions map[string]uint64
	replies   replies
	// conf is the new configuration if the batch has changed it, otherwise nil.
	conf *raftpb.ConfState
	// urls are the members' addresses. They are loaded at the first configuration change.
	urls map[uint64]string
}

func (a *application) apply(e *raftpb.Entry) (Result, error) {
	if e.GetType() != raftpb.EntryNormal {
		return a.confChange(e)
	}
	if len(e.GetData()) == 0 {
		// A leader begins its term with an empty entry.
		return Result{}, nil
	}
	c, err := DecodeCommand(e.GetData())
	if errors.Is(err, ErrMalformed) {
		return Result{ID: c.ID, Err: err}, nil
	}
	if err != nil {
		return Result{}, err
	}
	if len(c.Idempotency) == 0 {
		return a.execute(c, e.GetIndex())
	}
	known, err := a.replies.find(c.Idempotency)
	if err != nil {
		return Result{}, err
	}
	if known != nil {
		return known.result(c), nil
	}
	res, err := a.execute(c, e.GetIndex())
	if err != nil {
		return Result{}, err
	}
	return res, a.replies.add(c.Idempotency, replyOf(c, res, e.GetIndex()))
}

// execute executes a command if its condition is true.
func (a *application) execute(c Command, index uint64) (Result, error) {
	created := false
	if c.If.Kind != api.IfAny || c.TellCreated {
		revision, err := a.revision(c.Key)
		if err != nil {
			return Result{}, err
		}
		if !holds(c.If, revision) {
			return Result{ID: c.ID, Err: &ConditionError{Revision: revision}}, nil
		}
		created = c.TellCreated && revision == 0
	}
	if c.Op == OpDelete {
		return a.delete(c)
	}
	a.touch(c.Key, index)
	return Result{ID: c.ID, Created: created}, a.batch.Set(dataKey(c.Key), encodeValue(index, c.Value))
}

func (a *application) delete(c Command) (Result, error) {
	revision, err := a.revision(c.Key)
	if err != nil || revision == 0 {
		return Result{ID: c.ID}, err
	}
	a.touch(c.Key, 0)
	return Result{ID: c.ID, Deleted: true}, a.batch.Delete(dataKey(c.Key))
}

// revision returns the revision of key at this point of the batch, or 0 if the key does not exist.
func (a *application) revision(key []byte) (uint64, error) {
	if revision, touched := a.revisions[string(key)]; touched {
		return revision, nil
	}
	v, err := a.store.Get(key, nil)
	if errors.Is(err, ErrNotFound) {
		return 0, nil
	}
	return v.Revision, err
}

func (a *application) touch(key []byte, revision uint64) {
	if a.revisions == nil {
		a.revisions = make(map[string]uint64)
	}
	a.revisions[string(key)] = revision
}

func (a *application) confChange(e *raftpb.Entry) (Result, error) {
	cc, err := raftpb.DecodeConfChange(e)
	if err != nil {
		return Result{}, err
	}
	id, members, memberErr := DecodeMembers(cc.AsV2().GetContext())
	if errors.Is(memberErr, ErrUnknownCommand) {
		return Result{}, memberErr
	}
	if a.conf, err = a.applyConf(cc); err != nil {
		return Result{}, err
	}
	if err := a.setURLs(members); err != nil {
		return Result{}, err
	}
	return Result{ID: id, ConfState: a.conf, Err: memberErr}, nil
}

// setURLs stores the URLs of the given members. It also marks a member as removed if it is no
// longer in the configuration.
func (a *application) setURLs(members []Member) (err error) {
	if a.urls == nil {
		if _, a.urls, err = a.store.readMembers(); err != nil {
			return err
		}
	}
	ids := memberIDs(a.conf)
	for _, m := range members {
		if _, member := slices.BinarySearch(ids, m.ID); !member {
			continue
		}
		a.urls[m.ID] = m.URL
		if err := a.batch.Set(memberKey(m.ID), []byte(m.URL)); err != nil {
			return err
		}
	}
	for id, url := range a.urls {
		if _, member := slices.BinarySearch(ids, id); member || url == "" {
			continue
		}
		a.urls[id] = ""
		if err := a.batch.Set(memberKey(id), nil); err != nil {
			return err
		}
	}
	return nil
}
