package kvstore

import (
	"bytes"
	"errors"
	"slices"

	"github.com/raft/raft/raftexample/api"
)

// ListRequest asks for keys, sorted by their bytes.
type ListRequest struct {
	// Prefix is the common prefix of the keys; empty means all keys.
	Prefix []byte
	// After is the last key of the previous answer: List returns only keys after it. Empty means
	// to begin with the first key.
	After []byte
	// Limit is the largest number of keys to return. MaxBytes limits the size of the answer: once
	// its keys and values have this size, List adds no more. Both limits must be positive.
	Limit, MaxBytes int
	// WithoutValues leaves Item.Data empty.
	WithoutValues bool
}

// List is an answer to a ListRequest.
type List struct {
	Items []api.Item
	// More reports that there are more keys. To get them, send the request again, with the last
	// returned key as After.
	More bool
	// Applied is the index of the last applied entry in the state that was read.
	Applied uint64
}

// List returns keys and values as they were at one moment. A later call may read a newer state.
func (s *Store) List(rq ListRequest) (list List, err error) {
	view, err := s.st.View()
	if err != nil {
		return List{}, err
	}
	defer func() { err = errors.Join(err, view.Close()) }()
	list.Applied = view.Metadata().GetIndex()
	start := dataKey(rq.Prefix)
	if len(rq.After) > 0 {
		if after := append(dataKey(rq.After), 0); bytes.Compare(after, start) > 0 {
			start = after
		}
	}
	size := 0
	err = view.Scan(start, prefixEnd(dataKey(rq.Prefix)), func(key, record []byte) (bool, error) {
		if len(list.Items) >= rq.Limit || size >= rq.MaxBytes {
			list.More = true
			return false, nil
		}
		v, err := decodeValue(record)
		if err != nil {
			return false, err
		}
		if v.Data = slices.Clone(v.Data); rq.WithoutValues {
			v.Data = nil
		}
		list.Items = append(list.Items, api.Item{Key: slices.Clone(key[1:]), Value: v})
		size += len(key) + len(v.Data)
		return true, nil
	})
	return list, err
}

// prefixEnd returns the first key after all keys with this prefix. Such a key exists, because the
// prefix begins with kindData, which is less than 0xff.
func prefixEnd(prefix []byte) []byte {
	end := prefix
	for end[len(end)-1] == 0xff {
		end = end[:len(end)-1]
	}
	end[len(end)-1]++
	return end
}
