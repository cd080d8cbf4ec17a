package conformance

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
)

// commitEach commits after each command in one copy, and only at the end in another.
func (t *Tester) commitEach(s script) []finding {
	each := t.start()
	defer each.close()
	once := t.start()
	defer once.close()
	const who = "a copy that commits these commands together"
	for n, cmd := range s.commands[:min(8, len(s.commands))] {
		want, have := each.apply(cmd), once.apply(cmd)
		if !Equal(want, have) {
			stop(batchesMatter, n, "%s responds to %s with %s", who, show(cmd.value), contrast(want, have))
		}
		each.flush()
	}
	if example := once.behavesLike(each, nil); example != "" {
		stop(batchesMatter, once.applied, "%s %s", who, example)
	}
	return nil
}

// crash describes when a Persistent machine is killed. Each number counts commands: the machine has
// applied that many, has committed that many, and had committed that many at its last Sync.
type crash struct {
	applied, committed, synced int
	blame                      cause
	when                       string
}

func (t *Tester) crashAfterSync(s script) []finding {
	return t.restart(s, crash{applied: s.cut, committed: s.cut, synced: s.cut, blame: commitLoses, when: "after Commit and Sync"})
}

func (t *Tester) crashAfterCommit(s script) []finding {
	n := min(s.cut+4, len(s.commands))
	return t.restart(s, crash{applied: n, committed: n, synced: s.cut, blame: indexApart, when: "between Commit and Sync"})
}

func (t *Tester) crashAfterApply(s script) []finding {
	n := min(s.cut+4, len(s.commands))
	return t.restart(s, crash{applied: n, committed: s.cut, synced: s.cut, blame: applyStores, when: "between Apply and Commit"})
}

// restart kills a machine, and opens its files again. The new machine may have lost the commits
// since the last Sync, but its state must be the one that belongs to its index.
func (t *Tester) restart(s script, k crash) []finding {
	c := t.open(t.kill(func(c *instance) {
		c.applyAll(s.commands[:k.synced])
		if k.synced > 0 {
			c.call(diskFails, "Sync", c.disk().Sync)
		}
		c.applyAll(s.commands[k.synced:k.committed])
		for _, cmd := range s.commands[k.committed:k.applied] {
			c.apply(cmd)
		}
	}))
	defer c.close()
	c.applied = k.applied
	index := c.storedIndex()
	kept := max(int(index)-c.skipped, 0) // the number of commands
	if kept < k.synced || index > uint64(c.index()) {
		stop(appliedWrong, k.applied, "after Commit(%d) and Sync, and a crash %s, Applied returns index %d", c.skipped+k.synced, k.when, index)
	}
	c.applied = kept
	model := t.start(s.commands[:kept]...)
	defer model.close()
	who := fmt.Sprintf("a state machine that crashes %s, and then reports the index %d", k.when, index)
	list := t.compare(model.snapshot(), c.snapshot(), sameMeaning)
	if example := c.behavesLike(model, s.commands[kept:min(k.applied+4, len(s.commands))]); example != "" {
		stop(k.blame, k.applied, "%s, %s%s", who, example, firstOf(list))
	}
	return findings(list, k.blame, k.applied, "in "+who)
}

// crashAfterRestore kills a machine between Restore and its Commit. As with a backup, the snapshot was taken at another
// index than the one at which it is restored. The new machine must report the index 0, and then restore the snapshot
// again. It may also have the whole old state or the whole new one, with the index of that state.
func (t *Tester) crashAfterRestore(s script) []finding {
	all := len(s.commands)
	cut := min(max(s.cut, 1), len(s.commands))
	source := t.start(s.commands[:cut]...)
	defer source.close()
	taken := source.snapshot()
	var before, after int // the indexes of the two states
	c := t.open(t.kill(func(c *instance) {
		c.applyAll(s.commands)
		if all > 0 {
			c.call(diskFails, "Sync", c.disk().Sync)
		}
		before = c.index()
		c.skipped += gap
		c.beginRestore(taken)
		after, c.pending = c.index(), true
	}))
	defer c.close()
	index := c.storedIndex()
	who := fmt.Sprintf("a state machine at the index %d that restores a snapshot for the index %d, crashes before Commit, "+
		"and then reports the index %d", before, after, index)
	var model *instance
	switch int(index) {
	case 0:
		c.skipped += gap
		c.restore(taken)
		return nil // restoreOverState has checked that no old state remains
	case before:
		model = t.start(s.commands...)
	case after:
		model = t.startFrom(taken)
	default:
		stop(restoreKeepsIndex, all, "there is %s", who)
	}
	defer model.close()
	c.applied = model.applied
	c.skipped = int(index) - model.applied
	model.skipped = c.skipped
	list := t.compare(model.snapshot(), c.snapshot(), sameMeaning)
	if example := c.behavesLike(model, s.commands[cut:min(cut+4, all)]); example != "" {
		stop(restoreKeepsIndex, all, "%s, %s%s", who, example, firstOf(list))
	}
	return findings(list, restoreKeepsIndex, all, "in "+who)
}

func (c *instance) storedIndex() (index uint64) {
	c.call(diskFails, "Applied", func() (err error) {
		index, err = c.disk().Applied()
		return err
	})
	return index
}

// kill runs a machine up to a crash, and returns a directory with the files of that moment.
//
// The machine itself goes on to Commit and Close. Close may write what a crash would lose, or wait
// for an open transaction, so it cannot stand for the crash.
func (t *Tester) kill(run func(*instance)) (dir string) {
	c := t.start()
	defer c.close()
	var opened files
	if t.closes {
		opened = readFiles(c.dir)
	}
	run(c)
	image := readFiles(c.dir)
	if t.habits.background && !maps.Equal(image, readFiles(c.dir)) {
		image = nil // the files changed while they were read
	}
	c.flush()
	if image == nil {
		c.call(diskFails, "Sync", c.disk().Sync)
		return c.dir // a clean restart is all that can be tested
	}
	if !t.closes {
		return image.writeTo(t.newDir()) // the machine still has the old files open
	}
	c.close()
	for name, f := range opened {
		// A file that New creates, nothing changes and Close removes is a lock.
		if _, err := os.Stat(filepath.Join(c.dir, name)); err != nil && f == image[name] && !f.mode.IsDir() {
			delete(image, name)
		}
	}
	if t.habits.background && t.habits.outlivesClose {
		return image.writeTo(t.newDir())
	}
	if err := os.RemoveAll(c.dir); err != nil { // Windows deletes no file that Close has left open
		return image.writeTo(t.newDir())
	}
	return image.writeTo(c.dir) // the files may refer to their own path
}

// files are the contents of a directory, by relative names.
type files map[string]file

type file struct {
	mode fs.FileMode
	data string
}

// maxFileBytes limits the size of a directory that is copied.
const maxFileBytes = 16 << 20

// readFiles returns the contents of dir, or nil if they cannot be copied.
func readFiles(dir string) files {
	all, size := files{}, int64(0)
	root := os.DirFS(dir)
	err := fs.WalkDir(root, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := fs.Lstat(root, name) // on Windows, entry.Info may lag behind an open file
		if err != nil {
			return err
		}
		var data []byte
		if !info.IsDir() {
			size += info.Size()
			if size > maxFileBytes || !info.Mode().IsRegular() {
				return errors.ErrUnsupported
			}
			if info.Size() > 0 { // on Windows, the lock file of a running database cannot be opened
				data, err = fs.ReadFile(root, name)
			}
		}
		all[name] = file{mode: info.Mode(), data: string(data)}
		return err
	})
	if err != nil {
		return nil
	}
	return all
}

func (all files) writeTo(dir string) string {
	for name, f := range all {
		path := filepath.Join(dir, name)
		if f.mode.IsDir() {
			must(os.MkdirAll(path, 0o755))
			continue
		}
		must(os.MkdirAll(filepath.Dir(path), 0o755))
		must(os.WriteFile(path, []byte(f.data), f.mode.Perm()))
	}
	return dir
}
