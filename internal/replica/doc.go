// Package replica has no code. The packages below it implement the public package replica, in layers.
// Each imports only those further down in this list:
//
//	host       performs effects: workers, runners, the clock, the directory
//	transport  connections, TLS, lanes
//	snapshot   snapshot files, and their transfer
//	engine     decides, without a clock, a file, a socket or a goroutine
//	belonging  decides to which cluster a member belongs, and who the members should be, in the same way
//	health     decides which members work, and which should lead, in the same way
//	comparison decides whose states differ, in the same way
//	restore    decides how a state passes through the log, as purely as the engine
//	wire       frames, greetings, tags: bytes only
//	codec      commands to bytes and back
//	disk       the file system of a directory
//	private    keeps a state machine's messages out of errors and statuses
//
// The tests here enforce that.
package replica
