// Package schedules repeats the runs of rafttest.Machine that have found a bug. It has only tests.
//
// A change of timing can make a run miss its bug, and then it passes for ever. So each schedule is saved with a
// mutant that undoes its fix, and ".ci/long schedules" checks that it fails with that mutant. If it no longer does,
// the check tries other seeds, and names one that does. If there is none, change the events, or replace the
// schedule with a unit test.
//
// library_test.go has the bugs of the library, and simulator_test.go the false alarms of the simulator.
package schedules
