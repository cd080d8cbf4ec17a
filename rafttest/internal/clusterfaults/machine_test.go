package clusterfaults

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/raft/raft/raftlog/memfs"
	"github.com/raft/raft/replica"
)

// machine is a *list or a *storedList, inside a strict one. A command is an id of 8 bytes, followed by padding. Its result
// is the number of commands so far.
type machine interface {
	replica.Machine[[]byte, int]
	// read returns the number of commands so far.
	read() int
	// close is called when the member is done.
	close()
}

type member = replica.Member[machine, []byte, int]

// pattern is the source of all padding. It is no zeros, so that holes in a file show.
var pattern = bytes.Repeat([]byte("0123456789abcdefg"), 16<<10)

func appendPadding(b []byte, n int) []byte { return append(b, pattern[:n]...) }

// list is a machine in memory, whose state is the ids of its commands. It reports each change to the
// history of its group.
type list struct {
	server  *server
	history *history
	ids     []uint64
}

func (l *list) failf(format string, args ...any) {
	l.server.run.failf("member %d: %s", l.server.id, fmt.Sprintf(format, args...))
}

func (l *list) observe(from int) {
	if err := l.history.observe(l.ids, from); err != nil {
		l.failf("%v", err)
	}
}

func (l *list) read() int { return len(l.ids) }

func (l *list) Apply(command []byte) int {
	if !bytes.HasPrefix(pattern, command[8:]) {
		l.failf("a command has changed on its way")
	}
	l.ids = append(l.ids, binary.LittleEndian.Uint64(command))
	l.observe(len(l.ids) - 1)
	return len(l.ids)
}

func (l *list) Snapshot() (func(io.Writer) error, error) {
	ids := l.ids // Apply only appends, and Restore makes a new slice
	return func(w io.Writer) error {
		time.Sleep(time.Duration(len(ids)%4) * 30 * time.Millisecond) // the member goes on meanwhile
		_, err := w.Write(pattern[:l.server.run.Padding])
		return errors.Join(err, binary.Write(w, binary.LittleEndian, ids))
	}, nil
}

func (l *list) Restore(r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	data, ok := bytes.CutPrefix(data, pattern[:l.server.run.Padding])
	if !ok {
		l.failf("Restore gets other bytes than Snapshot has written")
	}
	l.ids = make([]uint64, len(data)/8)
	_, err = binary.Decode(data, binary.LittleEndian, l.ids)
	l.observe(0)
	return err
}

// database stands for the files of a Persistent machine. It outlives processes.
type database struct {
	mu sync.Mutex
	// versions holds the durable version, followed by those that a power failure may undo.
	versions []version
}

type version struct {
	index uint64
	ids   []uint64
}

func (d *database) newest() version {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.versions[len(d.versions)-1]
}

// powerFailure undoes none, some or all of the versions that are not durable.
func (d *database) powerFailure(random *rand.Rand) {
	d.mu.Lock()
	defer d.mu.Unlock()
	last := len(d.versions) - 1
	d.versions = []version{d.versions[pick(random, 0, last, random.IntN(last+1))]}
}

// opRestore is the operation of a database in the middle of Restore.
const opRestore memfs.OpKind = "restore"

// storedList is a list that is replica.Persistent.
type storedList struct {
	list
	database *database
}

func openStoredList(l list, d *database) *storedList {
	if v := d.newest(); v.index != 0 {
		l.ids = slices.Clone(v.ids)
		l.observe(0)
	}
	return &storedList{list: l, database: d}
}

// change changes the versions, unless the server's disk fails.
func (l *storedList) change(kind memfs.OpKind, change func([]version) []version) error {
	if err := l.server.fault(memfs.Op{Kind: kind, Name: "database"}); err != nil {
		return err
	}
	l.database.mu.Lock()
	defer l.database.mu.Unlock()
	l.database.versions = change(l.database.versions)
	return nil
}

func (l *storedList) store(kind memfs.OpKind, v version) error {
	return l.change(kind, func(all []version) []version { return append(all, v) })
}

func (l *storedList) Applied() (uint64, error) { return l.database.newest().index, nil }

func (l *storedList) Commit(index uint64) error {
	return l.store(memfs.Write, version{index: index, ids: l.ids})
}

func (l *storedList) Sync() error {
	return l.change(memfs.Sync, func(all []version) []version { return all[len(all)-1:] })
}

// Restore overwrites the database in several transactions, as a large state needs it.
func (l *storedList) Restore(r io.Reader) error {
	if err := l.list.Restore(r); err != nil {
		return err
	}
	index := l.database.newest().index
	if index != 0 {
		l.failf("Restore is called without Commit(0): after a crash, Applied would return %d for a half restored state", index)
	}
	for _, part := range [][]uint64{nil, l.ids[:len(l.ids)/2], l.ids} {
		if err := l.store(opRestore, version{index: index, ids: part}); err != nil {
			return err
		}
	}
	return nil
}
