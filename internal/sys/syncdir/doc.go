// Package syncdir makes the names in a directory durable, as each system requires.
package syncdir
