package kvstore

import (
	"hash/maphash"

	"github.com/raft/raft/raftexample/storage"
)

// knownKeys has the hashes of the stored idempotency keys in memory. A key whose hash is missing is
// certainly new, so most new keys need no read from the disk. Each key costs about thirty bytes.
type knownKeys struct {
	seed maphash.Seed
	// hashes maps a hash to the number of stored idempotency keys with that hash. It is nil until
	// the keys are loaded.
	hashes map[uint64]int32
	// The hashes reflect all log entries up to this index.
	applied uint64
}

// begin must be called before each batch, with the index of the last applied entry. If this index
// differs from k.applied, a snapshot was installed since the last batch, and the hashes are
// outdated. Then begin drops them, and mayHave loads them again.
func (k *knownKeys) begin(applied uint64) {
	if k.applied != applied {
		k.hashes, k.applied = nil, applied
	}
}

// mayHave reports whether the store may have a reply for this key. A result of false is certain.
func (k *knownKeys) mayHave(store *storage.Store, key []byte) (bool, error) {
	if k.hashes == nil {
		if err := k.load(store); err != nil {
			return false, err
		}
	}
	return k.hashes[maphash.Bytes(k.seed, key)] > 0, nil
}

func (k *knownKeys) load(store *storage.Store) error {
	hashes := map[uint64]int32{}
	err := store.Scan([]byte{kindReply}, []byte{kindReply + 1}, func(key, _ []byte) (bool, error) {
		hashes[maphash.Bytes(k.seed, key[1:])]++
		return true, nil
	})
	if err == nil {
		k.hashes = hashes
	}
	return err
}

// commit updates the hashes after a batch is stored. The last argument is the index of the batch's
// last entry.
func (k *knownKeys) commit(changes []keyChange, applied uint64) {
	k.applied = applied
	if k.hashes == nil {
		return // the keys will be loaded later
	}
	for _, c := range changes {
		hash := maphash.String(k.seed, c.key)
		if k.hashes[hash] += c.by; k.hashes[hash] == 0 {
			delete(k.hashes, hash)
		}
	}
}

type keyChange struct {
	key string
	by  int32
}
