//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package main

import "os"

func giveToOwnerOf(*os.File, string) {}

func giveDirToOwnerOf(string, string) {}

// Windows needs no lock, because it does not delete a file that another run has open.
func markInUse(*os.File) {}

func isInUse(string) bool { return false }
