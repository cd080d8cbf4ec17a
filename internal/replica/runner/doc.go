// Package runner calls the state machine of a group. A Runner performs the engine's tasks in order: it applies
// entries, takes and restores snapshots, and repairs a corrupt state.
//
// OpenGroup sets up the state at a start (open.go). All calls pass a gate, which keeps apart those that must not
// overlap (gate.go). A Typed hides the type parameters of a state machine (machine.go).
package runner
