// Package clusterfaults tests real hosts of package replica under random faults of the network, the
// disks and the power. It runs what the simulators leave out: connections, the transfer of snapshots,
// the clock, the identity file and Recover. It has only tests. Those of lasting faults check what the admin
// handler says while one server half works.
//
// A seed decides the settings and the faults of a run, but not the order in which goroutines run. So a
// seed that has failed may pass the next time: repeat it with -count.
package clusterfaults
