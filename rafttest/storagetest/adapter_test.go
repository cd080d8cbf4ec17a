package storagetest_test

import "testing"

// This test has its own file, because the documentation shows a whole file as an example only if it has no tests.
func TestExampleAdapter(t *testing.T) { testStorage(t) }
