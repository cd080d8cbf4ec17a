// Package moving has the code of docs/move/moving.md, with which a program moves from hashicorp/raft to
// package replica. Users copy wrapper.go and move.go. The page shows everything below the imports of page_test.go.
package moving
