package storagetest_test

import (
	"testing"

	"github.com/raft/raft/internal/testing/tier"
)

// This test has its own file, because the documentation shows a whole file as an example only if it has no tests.
func TestExampleAdapter(t *testing.T) {
	tier.Slow(t)
	testStorage(t)
}
