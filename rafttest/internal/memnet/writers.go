package memnet

import "runtime"

// sharedWindow replaces window on a connection with several writers, and on a silent one. It is Linux's default limit for a
// send buffer, and more than the 1 MiB that the flow control of net/http's HTTP/2 lets a client send ahead.
const sharedWindow = 4 << 20

// writers records which goroutines write to a connection.
//
// Goroutines that share a connection usually take turns with a mutex, as in HTTP/2, TLS and net/rpc. If one waits
// in Write and another one for that mutex, the time of testing/synctest stops for good. So only a sole writer
// gets a small window, or is choked.
type writers struct {
	writes int
	first  goroutineID
	// repeats is set if the first goroutine has written again, and several if another one has written.
	repeats, several bool
}

// addCaller records a write of the calling goroutine. Identifying the goroutine of each write would double the
// cost of a run. So it looks at the first writes, at a sample of the later ones, and at all that may wait.
func (w *writers) addCaller(mayWait bool) {
	const first, every = 6, 101
	w.writes++
	sampled := w.writes <= first || w.writes%every == 0
	if w.several || !sampled && !mayWait {
		return
	}
	switch id := currentGoroutine(); w.first {
	case goroutineID{}:
		w.first = id
	case id:
		w.repeats = true
	default:
		w.several = true
	}
}

// goroutineID is the start of a stack trace, such as "goroutine 7 [running", which has the goroutine's number.
type goroutineID [20]byte

func currentGoroutine() (id goroutineID) {
	runtime.Stack(id[:], false)
	return id
}
