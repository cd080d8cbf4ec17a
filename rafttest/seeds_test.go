package rafttest_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/rafttest"
)

// withSeeds returns a Program and the argument for its Check.
func withSeeds(p rafttest.Program) (rafttest.Program, int) {
	if os.Getenv("NIGHTLY") == "" {
		return p, 4
	}
	p.Seed = uint64(time.Now().Unix()) // a failure prints its seed
	return p, 300
}

// The manual shows withSeeds.
func TestNightlySeedsAreNew(t *testing.T) {
	t.Setenv("NIGHTLY", "")
	quick, few := withSeeds(rafttest.Program{})
	t.Setenv("NIGHTLY", "1")
	nightly, many := withSeeds(rafttest.Program{})
	assert.Greater(t, many, few)
	assert.Greater(t, nightly.Seed, quick.Seed+uint64(few))
}
