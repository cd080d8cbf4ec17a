// Package client sends requests to a cluster of raftexample over HTTP.
//
// A request first goes to the endpoint that answered last. If that attempt fails, the client tries
// the next endpoints, until a member serves the request or the context ends. Whether a request may
// be repeated depends on its kind:
//   - A read can always be repeated.
//   - A write has an idempotency key, so it takes effect once even if it is sent several times.
//   - A change of the membership, or a write with Config.AtMostOnce, has no such key. It is
//     repeated only if it certainly had no effect.
//
// The cluster remembers only the last kvstore.MaxReplies idempotency keys. A write that is repeated
// after its key was forgotten may take effect twice. So the context of a write should end within
// seconds, not hours.
//
// Several goroutines should share a Client, because it can combine their requests. While few
// requests are in progress, the Client sends each read or write at once. Otherwise, reads and
// writes wait. The waiting reads are then sent together in one request (httpapi: POST /batch), and
// the waiting writes in another. Each operation still has its own context, idempotency key and
// answer; see Config.Gather. Stale reads, values of more than 16 KiB, lists and changes of the
// membership never wait.
package client
