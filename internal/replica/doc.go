// Package replica has no code: the packages below it implement the public package replica. ARCHITECTURE.md maps them.
//
// The tests here check that the packages that decide are pure, and that the parts of a group keep to their own fields.
package replica
