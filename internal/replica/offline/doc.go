// Package offline works on the directory of a host that does not run. It inspects it (inspect.go), reads its state
// (stored.go), and recovers a cluster from it (recover.go).
package offline
