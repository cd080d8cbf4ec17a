// Raftlog shows what is in the log of a member.
//
//	raftlog dump DIR
//
// prints all records of the log in the directory DIR, one per line, and says what is corrupt and
// where. It changes nothing. While a member writes the log, the last record may look incomplete.
// The exit status is 1 for corruption or an error, and 2 for a wrong command line.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/raft/raft/internal/sys/printable"
	"github.com/raft/raft/raftlog"
)

const usage = `usage: raftlog dump DIR

Prints all records of the log in DIR, one per line, and reports any corruption and its location.
`

const damageAdvice = `The lines marked DAMAGED show where. Check the disk, keep the files, and do not truncate or edit them.
The member can rejoin its cluster only with an empty log and a new id.
`

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

func run(args []string, stdout, stderr io.Writer) int {
	if len(args) == 1 && (args[0] == "-h" || args[0] == "--help" || args[0] == "help") {
		fmt.Fprint(stdout, usage)
		return 0
	}
	if len(args) != 2 || args[0] != "dump" {
		fmt.Fprint(stderr, usage)
		return 2
	}
	w := bufio.NewWriter(stdout)
	err := raftlog.Dump(w, args[1], raftlog.Options{})
	if err := errors.Join(err, w.Flush()); err != nil {
		printable.Fprintf(stderr, "%v\n", err)
		if errors.Is(err, raftlog.ErrDamaged) {
			fmt.Fprint(stderr, damageAdvice)
		}
		return 1
	}
	return 0
}
