package member

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
)

const (
	// maxLives limits the number of members in identity.Lives.
	maxLives = 4096
	// maxLife limits the length of identity.Life, the random id of a data directory, in bytes.
	maxLife = 64
)

// record is the identity of a running member, in memory and on disk.
type record struct {
	dir    string
	mu     sync.Mutex
	me     identity
	closed bool
}

// errRecordClosed: the member has stopped, and another member may already use its data directory.
var errRecordClosed = errors.New("the member has stopped")

// close prevents further writes to the data directory. Aborted requests may still run for a while
// after the member has stopped. By then, another member may use the directory.
func (r *record) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// get returns the identity. Its maps and slices never change, so they can be read without a lock.
func (r *record) get() identity {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.me
}

// update changes the identity durably.
func (r *record) update(change func(me *identity)) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replace(change)
}

// replace changes the identity durably. The caller holds mu.
func (r *record) replace(change func(me *identity)) error {
	if r.closed {
		return errRecordClosed
	}
	next := r.me
	change(&next)
	if err := next.write(r.dir); err != nil {
		return fmt.Errorf("cannot write this member's identity file: %w", err)
	}
	r.me = next
	return nil
}

// note stores the life of a member: the random number of its data directory. It returns
// errOtherLife if the member is known by another number.
func (r *record) note(id uint64, life string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	known, any := r.me.Lives[id]
	switch {
	case any && known != life, id == r.me.ID && life != r.me.Life:
		return errOtherLife
	case any:
		return nil
	case len(r.me.Lives) >= maxLives:
		return fmt.Errorf("cannot register another member's data directory: the limit of %d registered members is reached", maxLives)
	}
	lives := map[uint64]string{id: life}
	maps.Copy(lives, r.me.Lives)
	return r.replace(func(me *identity) { me.Lives = lives })
}

// learn merges what another member knows into this member's identity: the random numbers of data
// directories (lives), and the first members of the cluster (founders). Known values stay.
func (r *record) learn(lives map[uint64]string, founders []uint64) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	merged := map[uint64]string{}
	maps.Copy(merged, lives)
	maps.Copy(merged, r.me.Lives)
	if len(founders) == 0 || len(r.me.Founders) > 0 {
		founders = r.me.Founders
	}
	if maps.Equal(merged, r.me.Lives) && slices.Equal(founders, r.me.Founders) {
		return nil
	}
	return r.replace(func(me *identity) { me.Lives, me.Founders = merged, founders })
}
