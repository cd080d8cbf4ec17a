// Package snapshot writes, checks and deletes the snapshot files of a group, and copies them from one host
// to another. Package engine decides when. Only complete, durable files have their final names.
package snapshot
