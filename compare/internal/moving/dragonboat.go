package moving

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"

	sm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/raft/raft/replica"
)

// machine runs an unchanged state machine of dragonboat. Its snapshots hold the last index (8 bytes, big-endian), and
// then the bytes of SaveSnapshot.
type machine struct {
	inner sm.IConcurrentStateMachine
	at    uint64 // the index in the log, which starts over in a new cluster
	last  uint64 // the last Entry.Index, which never does
	// dragonboat makes one call of each kind at a time.
	preparing, saving sync.Mutex
}

func wrapConcurrent(inner sm.IConcurrentStateMachine) *machine { return &machine{inner: inner} }

func wrapPlain(inner sm.IStateMachine) *machine { return wrapConcurrent(plain{inner}) }

func (m *machine) At(p replica.Position) { m.at = p.Index }

func (m *machine) Apply(command []byte) sm.Result {
	m.last = max(m.last+1, m.at)
	done, err := m.inner.Update([]sm.Entry{{Index: m.last, Cmd: command}})
	if err != nil {
		panic(err) // stops the member, as in dragonboat
	}
	return done[0].Result
}

// Snapshot must fix the state before it returns. If the function saw later commands, a restart would apply them twice.
func (m *machine) Snapshot() (func(io.Writer) error, error) {
	m.preparing.Lock()
	defer m.preparing.Unlock()
	last := m.last
	prepared, err := m.inner.PrepareSnapshot()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		m.saving.Lock()
		defer m.saving.Unlock()
		var files noFiles
		headErr := binary.Write(w, binary.BigEndian, last)
		err := m.inner.SaveSnapshot(prepared, w, &files, nil) // also after an error, because it may release something
		return errors.Join(headErr, err, files.err)
	}, nil
}

func (m *machine) Restore(r io.Reader) error {
	if err := binary.Read(r, binary.BigEndian, &m.last); err != nil {
		return err
	}
	return m.inner.RecoverFromSnapshot(r, nil, nil)
}

// lookup takes the place of SyncRead.
func lookup(ctx context.Context, member *replica.Member[*machine, []byte, sm.Result], query any) (answer any, err error) {
	readErr := member.Read(ctx, func(m *machine) { answer, err = m.inner.Lookup(query) })
	return answer, errors.Join(readErr, err)
}

// exported turns the bytes of SaveSnapshot into an argument for Member.RestoreRaw.
func exported(lastIndex uint64, state []byte) io.Reader {
	if len(state) == 0 {
		return bytes.NewReader(nil) // RestoreRaw rejects that, but would take the index alone
	}
	return bytes.NewReader(append(binary.BigEndian.AppendUint64(nil, lastIndex), state...))
}

// plain saves its state to memory while no Update runs.
type plain struct{ sm.IStateMachine }

func (p plain) Update(entries []sm.Entry) (_ []sm.Entry, err error) {
	entries[0].Result, err = p.IStateMachine.Update(entries[0])
	return entries, err
}

func (p plain) PrepareSnapshot() (any, error) {
	var state bytes.Buffer
	var files noFiles
	err := p.IStateMachine.SaveSnapshot(&state, &files, nil)
	return state.Bytes(), errors.Join(err, files.err)
}

func (plain) SaveSnapshot(state any, w io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	_, err := w.Write(state.([]byte))
	return err
}

type noFiles struct{ err error }

func (f *noFiles) AddFile(uint64, string, []byte) {
	f.err = errors.New("a snapshot cannot have external files: write their content in SaveSnapshot")
}
