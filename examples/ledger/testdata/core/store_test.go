package main

import "testing"

func TestStoreStopsAtAFieldOfALaterRelease(t *testing.T) {
	const known, later = "\x0a\x02id\x12\x04bank\x1a\x03ann\x20\x05", "\x78\x01" // fields 1 to 4, and field 15
	if _, err := new(store).Apply([]byte(known)); err != nil {
		t.Fatal(err)
	}
	if _, err := new(store).Apply([]byte(known + later)); err == nil {
		t.Fatal("Apply has ignored a field")
	}
}
