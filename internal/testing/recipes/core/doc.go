// Package core follows the steps that the manual gives to users of the core, such as a demotion or a repair, with
// RawNodes on raftlog. It has only tests.
package core
