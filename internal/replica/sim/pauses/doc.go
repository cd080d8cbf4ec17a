// Package pauses tests in virtual time how callers fare when members pause or fall silent.
//
// Package compat also runs its TestReport on the last release, so that test must compile there too.
package pauses
