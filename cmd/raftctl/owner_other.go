//go:build !unix

package main

func checkOwner(string) error { return nil }

func recreateForOwner(_, _ string) error { return nil }
