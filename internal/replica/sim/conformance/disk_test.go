package conformance

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/gob"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/replica"
)

// plan says in which methods a depot writes its goods and its index.
type plan struct {
	goodsIn, indexIn string
	// alsoIn is one more method that writes both.
	alsoIn     string
	dropsMarks bool
}

// depot is a shop on disk.
type depot struct {
	*plainShop
	plan
	dir   string
	index uint64
}

func (p plan) open(dir string) *depot {
	marks := quietly(func(s *plainShop, o order) { s.Marks[o.Item]++ })
	d := &depot{plainShop: marks.open(encodings["gob"]), plan: p, dir: dir}
	if data, err := os.ReadFile(filepath.Join(dir, "goods")); err == nil {
		must(gob.NewDecoder(bytes.NewReader(data)).Decode(&d.goods))
	}
	if data, err := os.ReadFile(filepath.Join(dir, "index")); err == nil {
		d.index = binary.BigEndian.Uint64(data)
	}
	return d
}

func (d *depot) store(method string) {
	if d.goodsIn == method || d.alsoIn == method {
		g := d.goods
		if d.dropsMarks {
			g.Marks = nil
		}
		var b bytes.Buffer
		must(gob.NewEncoder(&b).Encode(g))
		d.write("goods", b.Bytes())
	}
	if d.indexIn == method || d.alsoIn == method {
		d.write("index", binary.BigEndian.AppendUint64(nil, d.index))
	}
}

// write does not truncate the file, which some file systems answer with a slow sync. The readers
// ignore what follows the data.
func (d *depot) write(name string, data []byte) {
	f, err := os.OpenFile(filepath.Join(d.dir, name), os.O_CREATE|os.O_WRONLY, 0o600)
	must(err)
	_, err = f.Write(data)
	must(cmp.Or(err, f.Close()))
}

func (d *depot) Apply(o order) string {
	defer d.store("Apply")
	return d.plainShop.Apply(o)
}

func (d *depot) Applied() (uint64, error) { return d.index, nil }

func (d *depot) Commit(index uint64) error { d.index = index; d.store("Commit"); return nil }

func (d *depot) Sync() error { d.store("Sync"); return nil }

// lockedDepot holds a lock file, and cannot be closed inside a transaction.
type lockedDepot struct {
	*depot
	lock *os.File
	open bool
}

func (p plan) openLocked(dir string) *lockedDepot {
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_EXCL, 0o600)
	must(err)
	return &lockedDepot{depot: p.open(dir), lock: lock}
}

func (d *lockedDepot) Apply(o order) string { d.open = true; return d.depot.Apply(o) }

func (d *lockedDepot) Commit(index uint64) error { d.open = false; return d.depot.Commit(index) }

func (d *lockedDepot) Close() error {
	if d.open {
		panic("closed inside a transaction")
	}
	d.store("Close")
	must(d.lock.Close())
	return os.Remove(d.lock.Name())
}

func TestCrashesOfPersistentMachines(t *testing.T) {
	tier.Slow(t)
	for name, tt := range map[string]struct {
		plan plan
		want cause
	}{
		"both in Commit":                 {plan: plan{goodsIn: "Commit", indexIn: "Commit"}},
		"both in Sync":                   {plan: plan{goodsIn: "Sync", indexIn: "Sync"}},
		"the goods in Apply":             {plan{goodsIn: "Apply", alsoIn: "Commit"}, applyStores},
		"the index in Sync":              {plan{goodsIn: "Commit", indexIn: "Sync"}, indexApart},
		"the goods in Sync":              {plan{goodsIn: "Sync", indexIn: "Commit"}, indexApart},
		"the index in Sync and in Close": {plan{goodsIn: "Commit", indexIn: "Sync", alsoIn: "Close"}, indexApart},
		"the index only in Close":        {plan{goodsIn: "Commit", indexIn: "Close"}, appliedWrong},
		"a field that is not stored":     {plan{goodsIn: "Commit", indexIn: "Commit", dropsMarks: true}, commitLoses},
	} {
		check := func(t *testing.T, v *Mistake) {
			if tt.want == (cause{}) {
				assert.Nil(t, v)
			} else {
				assertCause(t, v, tt.want, "crash")
			}
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, trySeed(t, Subject[*depot, order, string]{New: tt.plan.open, Command: randomOrder}))
		})
		t.Run(name+" with Close", func(t *testing.T) {
			t.Parallel()
			check(t, trySeed(t, Subject[*lockedDepot, order, string]{New: tt.plan.openLocked, Command: randomOrder}))
		})
	}
}

// restoringDepot writes its goods in Restore, too.
type restoringDepot struct {
	*depot
	// skipsZero: Commit(0) does nothing. copiesIndex: the index is a part of the snapshot.
	skipsZero, copiesIndex bool
}

func (d restoringDepot) Commit(index uint64) error {
	if index == 0 && d.skipsZero {
		return nil
	}
	return d.depot.Commit(index)
}

func (d restoringDepot) Snapshot() (func(io.Writer) error, error) {
	write, err := d.depot.Snapshot()
	var index uint64
	if d.copiesIndex {
		index = d.index
	}
	return func(w io.Writer) error { return cmp.Or(binary.Write(w, binary.BigEndian, index), write(w)) }, err
}

func (d restoringDepot) Restore(r io.Reader) error {
	var index uint64
	err := cmp.Or(binary.Read(r, binary.BigEndian, &index), d.depot.Restore(r))
	if d.copiesIndex {
		d.index = index
	}
	d.store("Restore")
	return err
}

func TestCrashBetweenRestoreAndCommit(t *testing.T) {
	inRestore, inCommit := plan{goodsIn: "Restore", indexIn: "Restore", alsoIn: "Commit"}, plan{alsoIn: "Commit"}
	for name, tt := range map[string]struct {
		plan    plan
		machine restoringDepot
		wrong   bool
	}{
		"the index 0":                      {inRestore, restoringDepot{}, false},
		"the old index with the old state": {inCommit, restoringDepot{skipsZero: true}, false},
		"the old index with the new state": {inRestore, restoringDepot{skipsZero: true}, true},
		"the index in the snapshot":        {inRestore, restoringDepot{copiesIndex: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			open := func(dir string) restoringDepot { m := tt.machine; m.depot = tt.plan.open(dir); return m }
			v := trySeed(t, Subject[restoringDepot, order, string]{New: open, Command: randomOrder})
			if tt.wrong {
				assertCause(t, v, restoreKeepsIndex, "crashes before Commit")
			} else {
				assert.Nil(t, v)
			}
		})
	}
}

// blindDepot answers with the index of its last Commit.
type blindDepot struct{ *depot }

func (d blindDepot) Apply(o order) string { return fmt.Sprint(d.depot.Apply(o), d.index) }

func TestResultsThatDependOnCommit(t *testing.T) {
	open := func(dir string) blindDepot { return blindDepot{plan{alsoIn: "Commit"}.open(dir)} }
	assertCause(t, trySeed(t, Subject[blindDepot, order, string]{New: open, Command: randomOrder}), batchesMatter, "together")
}

// trySeed checks only one seed, because files are slow.
func trySeed[M replica.Machine[order, string]](t *testing.T, s Subject[M, order, string]) *Mistake {
	tester, err := s.Tester(t.TempDir())
	require.NoError(t, err)
	return orRecord(t, tester, tester.Seed(1))
}
