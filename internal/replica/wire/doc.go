// Package wire turns what hosts tell each other into bytes, and back: the greetings that begin a
// connection, the frames that follow, and the tag that begins each proposal. Hosts of several versions talk
// to each other during an upgrade, and tags are stored in the log, so these formats may only grow.
package wire
