//go:build !unix

package main

import "os"

func checkOwner(string, os.FileInfo) error { return nil }
