package datadir

import (
	"bytes"
	"fmt"

	"github.com/raft/raft/internal/sys/oserr"
	"github.com/raft/raft/raftlog"
)

const (
	// markCommitting exists while a member runs. It begins with commitBegun until a Commit is known to have succeeded.
	// It is never synced, because only the system's cache can hide a failure.
	markCommitting = "unsynced-commit"
	// markCommittingFull is the name of that file while it cannot be written. It counts by its name.
	markCommittingFull = "unsynced-commit-full"
)

var commitBegun, commitEnded = []byte("1"), []byte("0")

// CommitMark tells the next process that this one has ended during a Commit, whose fsync may have failed unseen.
// Its file stays open, so that a lack of descriptors stops no member. A nil CommitMark marks nothing.
type CommitMark struct {
	marks Marks
	file  raftlog.File // nil after a failed write
	// begun: End has yet to follow. renamed: the file is called markCommittingFull.
	begun, renamed bool
}

// interruptedCommit returns the kind of the mark that an earlier process has left during a Commit, or "".
func (m Marks) interruptedCommit() (kind string, _ error) {
	if _, exists, err := m.firstLine(markCommittingFull); exists || err != nil {
		return markCommittingFull, err
	}
	if line, _, err := m.firstLine(markCommitting); bytes.HasPrefix(line, commitBegun) || err != nil {
		return markCommitting, err
	}
	return "", nil
}

// KeepInterruptedCommit turns such a mark into MarkUnsynced. It must precede OpenCommitMark.
func (m Marks) KeepInterruptedCommit() error {
	kind, err := m.interruptedCommit()
	if kind == "" || err != nil {
		return err
	}
	return m.Set(MarkUnsynced, kind, errInterrupted)
}

// OpenCommitMark creates the file of that mark.
func (m Marks) OpenCommitMark() (*CommitMark, error) {
	c := &CommitMark{marks: m}
	err := c.open()
	if oserr.NoRoom(err) && m.me.giveSpare(m.Path(markCommitting)) == nil {
		err = c.open()
	}
	if err != nil {
		return nil, fmt.Errorf("replica: %w", err)
	}
	return c, nil
}

// Begin makes Unsynced report a failure to the next process, unless End follows. After an error, Commit must not run.
func (c *CommitMark) Begin() error {
	if c == nil {
		return nil
	}
	if !c.renamed {
		if err := c.write(commitBegun); err != nil {
			if renameErr := c.rename(markCommitting, markCommittingFull); renameErr != nil {
				return fmt.Errorf("the data directory cannot record that the state machine's Commit begins: %w, and %w", err, renameErr)
			}
			c.renamed = true
		}
	}
	c.begun = true
	return nil
}

// End undoes Begin. If it fails, a start errs on the safe side, unless a later End or Close succeeds.
func (c *CommitMark) End() {
	if c == nil || !c.begun && !c.renamed {
		return
	}
	c.begun = false
	if c.renamed = c.renamed && c.rename(markCommittingFull, markCommitting) != nil; !c.renamed {
		_ = c.write(commitEnded)
	}
}

// Close removes the file, unless a Begin lacks its End.
func (c *CommitMark) Close() {
	if c == nil {
		return
	}
	c.close()
	if !c.begun {
		_, _ = c.marks.remove(markCommitting)
		_, _ = c.marks.remove(markCommittingFull)
	}
}

func (c *CommitMark) open() error {
	f, err := c.marks.me.fs.Open(c.marks.Path(markCommitting), true)
	if err == nil {
		c.file = f
	}
	return err
}

func (c *CommitMark) close() {
	if c.file != nil {
		_ = c.file.Close()
		c.file = nil
	}
}

func (c *CommitMark) write(content []byte) error {
	if c.file == nil {
		if err := c.open(); err != nil {
			return err
		}
	}
	_, err := c.file.WriteAt(content, 0)
	if err != nil {
		c.close() // Windows renames no open file
	}
	return err
}

func (c *CommitMark) rename(from, to string) error {
	return oserr.RetryInUse(func() error { return c.marks.me.fs.Rename(c.marks.Path(from), c.marks.Path(to)) })
}
