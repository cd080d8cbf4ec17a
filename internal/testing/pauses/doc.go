// Package pauses tests in virtual time how callers fare when members pause or fall silent.
//
// Package compat also runs its TestReport on old releases. So that uses only the public API of 0.5.
package pauses
