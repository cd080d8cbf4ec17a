package export

import (
	"cmp"
	"fmt"

	"github.com/raft/raft/raftsql/internal/command"
	"github.com/raft/raft/raftsql/internal/former"
)

// calls takes the entries of version 0.4 since the last restore. A call that cannot be run is no error until the end of
// the log, because a later restore makes it needless.
type calls struct {
	// Without a program, the calls are only counted.
	program *command.Program
	skipped int

	machine *former.Machine // nil until the first call
	failure error
}

// apply runs an entry on a database file.
func (c *calls) apply(file string, data []byte) error {
	matters, err := former.NeedsProgram(data)
	switch {
	case err != nil:
		return err
	case c.program == nil && matters:
		c.skipped++
	case c.program != nil && c.failure == nil:
		c.failure = c.run(file, data)
	}
	return nil
}

func (c *calls) run(file string, data []byte) (err error) {
	if c.machine == nil {
		if c.machine, err = former.Open(c.program, file); err != nil {
			return err
		}
	}
	return c.machine.Apply(data)
}

// finish closes the file, and returns an error if it lacks a call.
func (c *calls) finish() error {
	if c.skipped > 0 {
		return fmt.Errorf("the Raft log holds %d calls of version 0.4 commands that are not yet applied to the database, and "+
			"only your program can run them: let it call App.Export", c.skipped)
	}
	if err := cmp.Or(c.failure, c.close()); err != nil {
		return fmt.Errorf("running the calls in the log, which needs the commands and migrations that have written it: %w", err)
	}
	return nil
}

func (c *calls) forget() {
	_ = c.close() // the file is overwritten or removed next
	*c = calls{program: c.program}
}

func (c *calls) close() error {
	m := c.machine
	if m == nil {
		return nil
	}
	c.machine = nil
	return m.Close()
}
