// Package host runs a kernel in a program: it has the goroutines, the clock, the connections and the waiting calls.
// It implements package replica, without the type parameters.
//
// A Host steps each worker on a goroutine (loop.go, clock.go), and gives slow work to others (driver.go, appliers.go).
// A Member serves the callers of one group.
//
// No simulation runs this package, so a decision belongs in the engine or the kernel.
package host
