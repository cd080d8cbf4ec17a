package api

// Limits of requests for many keys.
const (
	// MaxBatchOps is the largest number of operations in a batch.
	MaxBatchOps = 1024
	// MaxBatchBytes limits the size of a batch's body. A single value of 1 MiB fits, but it is
	// better to send large values as separate requests.
	MaxBatchBytes = 2 << 20
	// MaxListKeys is the largest number of keys in one ListBody.
	MaxListKeys = 1000
)

// BatchBody is the body of a request for many operations.
type BatchBody struct {
	// Ops are independent, and have no order. Each one fails, or takes effect at some moment
	// between the request and the answer.
	Ops []BatchOp `json:"ops"`
}

// Names of operations.
const (
	BatchPut    = "put"
	BatchGet    = "get"
	BatchDelete = "delete"
)

// BatchOp is one operation. Fields that it does not need are nil.
type BatchOp struct {
	// Op is BatchPut, BatchGet or BatchDelete.
	Op string `json:"op"`
	// Key is percent-encoded, as in the path after /kv/, and ASCII only.
	Key string `json:"key"`
	// Value is required for a put. In JSON, it is in base64.
	Value []byte `json:"value,omitzero"`
	// Consistency is for a get: "stale" allows an old value. By default, a get is linearizable.
	Consistency *string `json:"consistency,omitempty"`
	// IfMatch is a condition for a write: the revision of the key, or "*" for any existing key.
	IfMatch *string `json:"if_match,omitempty"`
	// IfNoneMatch is a condition for a write. It can only be "*": then the key must not exist.
	IfNoneMatch *string `json:"if_none_match,omitempty"`
	// IdempotencyKey identifies a write, so that several attempts take effect once. ASCII only.
	IdempotencyKey *string `json:"idempotency_key,omitempty"`
}

// BatchAnswer is the answer to a batch.
type BatchAnswer struct {
	// Results has one result for each operation, in the same order.
	Results []BatchResult `json:"results"`
}

// BatchResult is the answer to one operation.
type BatchResult struct {
	// Status is the HTTP status: on success, 200 for a get and 204 for a write.
	Status int `json:"status"`
	// Value is the value that a get has found. In JSON, it is in base64.
	Value []byte `json:"value,omitzero"`
	// Revision is the key's revision, if any. A separate request would return it as the ETag.
	Revision uint64 `json:"revision,omitempty"`
	// Replayed: the write has the idempotency key of an earlier write. So it had no effect, and
	// this is the answer to the earlier write.
	Replayed bool `json:"replayed,omitempty"`
	// Code and Error describe a failure, as in an ErrorBody. They are absent after a success.
	Code  string `json:"code,omitempty"`
	Error string `json:"error,omitempty"`
}

// ListBody is the answer to a request for many keys.
type ListBody struct {
	// Keys are in ascending order of their bytes.
	Keys []ListItem `json:"keys"`
	// Next is absent if there are no more keys. Otherwise, to get more keys, send Next as the
	// parameter "continue".
	Next string `json:"next,omitempty"`
	// Index is the log index of the state that the answer shows.
	Index uint64 `json:"index"`
}

// ListItem is one key.
type ListItem struct {
	// Key is percent-encoded, as in the path after /kv/.
	Key string `json:"key"`
	// Revision is the number in the key's ETag.
	Revision uint64 `json:"revision"`
	// Value is only present if the request asks for it. In JSON, it is in base64.
	Value []byte `json:"value,omitempty"`
}
