package offline

import (
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"unicode/utf8"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/replica/datadir"
	"github.com/raft/raft/internal/replica/engine"
	"github.com/raft/raft/internal/replica/snapshot"
	"github.com/raft/raft/internal/replica/wire"
	"github.com/raft/raft/raftlog"
	"github.com/raft/raft/raftpb"
)

var errNoIndex = fmt.Errorf("%w: log index 0 is invalid, because the first index is 1: pass the index of the failed command, "+
	"as shown in the error that stopped the member", base.ErrConfig)

// RecoverBefore implements replica.RecoverBefore.
func RecoverBefore(dir string, index uint64, force bool) error {
	if index == 0 {
		return errNoIndex
	}
	return withLog(dir, func(me *datadir.Identity, log *raftlog.Log) (err error) {
		groups := append(slices.DeleteFunc(log.Groups(), datadir.IsPage), 0)
		if len(groups) > 2 {
			return fmt.Errorf("%w: %s holds several groups of a Host: use RecoverGroupBefore", base.ErrConfig, dir)
		}
		if groups[0] == 0 {
			_, err = recoverSingle(me, log, index, force)
		} else {
			_, err = recoverGroup(me, log, groups[0], index, false)
		}
		return err
	})
}

// RecoverGroupBefore implements replica.RecoverGroupBefore.
func RecoverGroupBefore(dir string, group, index uint64) error {
	if index == 0 {
		return errNoIndex
	}
	_, err := recoverGroups(dir, []uint64{group}, index)
	return err
}

// PreviewDrop returns the first command that RecoverGroupBefore would drop, and their number.
func PreviewDrop(dir string, group, index uint64) (first []byte, count int, err error) {
	err = withLog(dir, func(me *datadir.Identity, log *raftlog.Log) (err error) {
		c := cut{me: me, log: log.Group(group), first: index}
		if c.files, err = snapshot.OpenDir(me.FS(), snapshot.Path(dir, group), group); err != nil {
			return err
		}
		if _, c.snapshot, err = datadir.LastMembership(c.files, c.log); err != nil {
			return err
		}
		if c.last, err = c.log.LastIndex(); err != nil {
			return err
		}
		if err := c.check(); err != nil {
			return err
		}
		return datadir.EachEntry(c.log, c.first, c.last, func(e *raftpb.Entry) error {
			if wire.IsCommand(e) {
				count++
				if count == 1 {
					first = slices.Clone(wire.CommandIn(e))
				}
			}
			return nil
		})
	})
	return first, count, err
}

// cut describes the entries whose commands a recovery drops.
type cut struct {
	me                    *datadir.Identity
	log                   *raftlog.Group
	files                 *snapshot.Dir
	first, last, snapshot uint64
	// term is that of the new entries.
	term uint64
}

// check returns an error unless the commands can be dropped.
func (c cut) check() error {
	const remedy = "choose the data directory of a member that failed to apply the command at this index, or restore a backup"
	var applied uint64
	name := filepath.Join(c.files.Path(), datadir.AppliedFile)
	if err := datadir.ReadNumbers(c.me.FS(), name, &applied); err != nil {
		return err
	}
	switch {
	case c.first > c.last:
		return fmt.Errorf("replica: no commands to drop: the log ends at %d, before index %d: %s", c.last, c.first, remedy)
	case c.first <= c.snapshot:
		return fmt.Errorf("replica: cannot drop the command, because "+
			"the snapshot at %d already includes index %d: %s", c.snapshot, c.first, remedy)
	case c.first <= applied:
		return fmt.Errorf("replica: cannot drop the command: the applied index of the state machine's database has "+
			"reached %d (according to %s), so the database already includes index %d: %s", applied, name, c.first, remedy)
	}
	return nil
}

// prepare saves the commands, and returns the entries that take their places.
func (c cut) prepare() (entries []*raftpb.Entry, err error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	record, err := engine.ReadRecord(c.log)
	if err != nil {
		return nil, err
	}
	commands := 0
	err = datadir.EachEntry(c.log, c.first, c.last, func(e *raftpb.Entry) error {
		next := &raftpb.Entry{Type: e.Type, Term: c.term, Index: e.Index}
		entries = append(entries, next)
		if e.Type != raftpb.EntryNormal {
			next.Data = slices.Clone(e.Data)
		} else if len(e.Data) >= wire.TagSize {
			commands++
			if commands == 1 && e.Index > c.first && record != nil && record.Recovered {
				return fmt.Errorf("replica: nothing was dropped, because index %d holds no command (the command may have "+
					"been dropped before, by an earlier recovery). To drop the later commands too, pass %d as the index", c.first, e.Index)
			}
		}
		return nil
	})
	if err == nil && commands > 0 { // a repetition must not empty the file
		err = datadir.WriteFile(c.me.FS(), datadir.DroppedPath(c.me.Dir(), c.log.ID(), c.first), c.writeCommands)
	}
	if err == nil {
		err = c.files.Make()
	}
	if err != nil {
		return nil, err
	}
	return entries, datadir.WriteFile(c.me.FS(), filepath.Join(c.files.Path(), datadir.DroppedFile), func(w io.Writer) error {
		_, err := fmt.Fprintln(w, c.first, c.term)
		return err
	})
}

// writeCommands writes a line of JSON for each command. It has the exact bytes, and repeats them for people if they are JSON.
func (c cut) writeCommands(w io.Writer) error {
	lines := json.NewEncoder(w)
	lines.SetEscapeHTML(false)
	return datadir.EachEntry(c.log, c.first, c.last, func(e *raftpb.Entry) error {
		if !wire.IsCommand(e) {
			return nil
		}
		line := struct {
			Index   uint64          `json:"index"`
			Command json.RawMessage `json:"command,omitempty"`
			Bytes   []byte          `json:"bytes"`
		}{Index: e.Index, Bytes: wire.CommandIn(e)}
		if json.Valid(line.Bytes) && utf8.Valid(line.Bytes) {
			line.Command = line.Bytes
		}
		return lines.Encode(line)
	})
}

// RecoverOpenGroupBefore is RecoverGroupBefore for a simulated host that has opened its log, but not started the group.
func RecoverOpenGroupBefore(me *datadir.Identity, log *raftlog.Log, group, index uint64, alone bool) error {
	_, err := recoverGroup(me, log, group, index, alone)
	return err
}
