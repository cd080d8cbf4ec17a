//go:build !linux

package certs

import "os"

// copyACL finds no ACL: only those of Linux are kept.
func copyACL(*os.File, string, bool) (found bool, err error) { return false, nil }
