//go:build race

package main

// raceOverhead is the factor by which the race detector may increase the memory and time of a
// process. Its documentation says 5 to 10 for memory, and 2 to 20 for time.
const raceOverhead = 8

// raceEnv has additional environment variables for processes with the race detector. GORACE turns
// off the detector's delay of one second at every exit. GOMEMLIMIT raises the memory limit, because
// with the detector the database also takes memory from the Go heap.
var raceEnv = []string{"GORACE=atexit_sleep_ms=0", "GOMEMLIMIT=320MiB"}
