// Package transport carries frames between hosts. It has one connection for each lane and direction, with
// or without TLS, and opens it again after a failure. Frames may be lost, but those of a lane never
// overtake each other.
//
// Contacts and Outgoing make the decisions, without I/O. Transport has the sockets, the goroutines and the timers.
//
// A connection that makes no progress for 5 seconds is dialed again. With TLS, only a complete record of up to 16 KiB
// counts as progress.
package transport
