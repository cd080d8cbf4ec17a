// Package moving tests the code of docs/move/moving.md, with which a program moves from hashicorp/raft to
// package replica. The page shows everything below the imports of page_test.go.
package moving
