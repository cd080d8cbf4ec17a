//go:build !unix

package certs

import "io/fs"

// ownerOf returns the values with which Chown changes nothing.
func ownerOf(fs.FileInfo) (uid, gid int) { return -1, -1 }
