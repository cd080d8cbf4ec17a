// Package transport carries frames between hosts. It has one connection for each lane and direction, with
// or without TLS, and opens it again after a failure. Frames may be lost, but those of a lane never
// overtake each other.
package transport
