package replica_test

// The tests of this package, by the first word of a file's name: "repair" stands for repair_test.go and
// repair_limit_test.go, for example. Most files need the build tag slow, as in
// "go test -tags slow -run Restore ./replica".
//
//	helpers: hosts in virtual time, real sockets, internals  harness real export
//	examples and benchmarks                                  example bench largestate
//	commands: order, encoding, batches, timeouts             replica submit codec answers batching abandoned
//	reads, read tokens, Leading and Wait                     read token leading
//	round trips and sizes of writes                          trips write
//	calls of the state machine, also a slow one              machine pinner slow replay
//	many groups on one host                                  groups host hoststatus churn resting processors
//	snapshots, their turns, and lagging members              lag stalls turns fetch
//	options, directories, and shutdown                       config dir private second close
//	bootstrap, and the addresses of members                  bootstrap peers byaddress move
//	membership changes, and refused ones                     membership nonvoter promotion settled hostreplace return guards copies
//	failover, and which member leads                         leader leaderless failover balance health congestion
//	programs that look alike: see settled-cases.md           twins
//	connections and TLS                                      connections listener unreachable checksums tls
//	full, corrupt or outdated disks                          room shortage corruption unreadable older lost missing unsynced
//	comparing and repairing states                           verify diverged repair
//	backups, restores and recoveries                         backup restore recover stored
//	metrics, and why a call has failed                       metrics trace explain stuck secrets
//	stored formats, releases, application versions           formats released upgrade version
//	the core's contract, under rafttest.Program              program
