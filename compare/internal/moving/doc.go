// Package moving has the wrapper with which a program moves from dragonboat to package replica. Users copy
// dragonboat.go, as docs/move/dragonboat.md describes.
package moving
