package moving

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/raft/raft/replica"
)

// mark begins the commands and snapshots of this wrapper. Those of the FSM must not begin with it.
const mark = "\xff\x00wrapped FSM 1\n"

// formerOffset is the constant that the former wrapper, from the manual of 0.6, added to each index.
const formerOffset = 1 << 40

type member = replica.Member[*machine, command, any]

// command carries Log.Data and Log.AppendedAt. Make one with newCommand.
type command struct {
	Data []byte
	Time int64 // in Unix nanoseconds
	// Former selects the format of the former wrapper, which has no Time. Set it only while a member runs that wrapper.
	Former bool
}

func newCommand(data []byte) command { return command{Data: data, Time: time.Now().UnixNano()} }

func (c command) MarshalBinary() ([]byte, error) {
	if c.Former {
		return bytes.Clone(c.Data), nil
	}
	header := binary.BigEndian.AppendUint64([]byte(mark), uint64(c.Time))
	return append(header, c.Data...), nil
}

func (c *command) UnmarshalBinary(encoded []byte) error {
	rest, marked := bytes.CutPrefix(bytes.Clone(encoded), []byte(mark))
	if !marked {
		*c = command{Data: rest, Former: true}
		return nil
	}
	if len(rest) < 8 {
		return io.ErrUnexpectedEOF
	}
	*c = command{Data: rest[8:], Time: int64(binary.BigEndian.Uint64(rest))}
	return nil
}

// progress turns positions of the log, which start over in each new cluster, into positions that go on.
// It is replicated state, so all members and all replays give a command the same position.
//
// It is zero until a move, or the first command that is not Former. Until then, the wrapper acts exactly as the former one.
type progress struct {
	Offset  replica.Position // added to the positions of the log
	Last    replica.Position // the FSM has seen nothing higher
	LogTerm uint64           // the last command's term in the log
	Time    int64            // the last command's Time
}

func (p progress) begun() bool { return p != progress{} }

// orDefault replaces a zero progress by one above all positions that the former wrapper can have passed.
//
// The state may also come from a snapshot without a header, and have positions that began at an earlier default.
// So the default grows with the clock, faster than a log does. logged is the length of the log so far.
func (p progress) orDefault(now time.Time, logged uint64) progress {
	if p.begun() {
		return p
	}
	p = progressAfter(replica.Position{
		Index: 2*formerOffset + uint64(max(0, now.UnixMicro())),
		Term:  formerOffset + uint64(max(0, now.UnixMilli())),
	})
	p.Offset.Index -= logged // otherwise the indexes would run ahead of the clock
	return p
}

func progressAfter(last replica.Position) progress { return progress{Offset: last, Last: last} }

// next returns the progress after a command.
func (p progress) next(at replica.Position, c command) progress {
	p.Last.Index = max(p.Last.Index+1, p.Offset.Index+at.Index)
	if at.Term != p.LogTerm {
		p.Last.Term = max(p.Last.Term+1, p.Offset.Term+at.Term)
		p.LogTerm = at.Term
	}
	if !c.Former {
		p.Time = c.Time
	}
	return p
}

// writeProgress writes the header of a snapshot. A zero progress has none, so the former wrapper can read the snapshot.
func writeProgress(w io.Writer, p progress) error {
	if !p.begun() {
		return nil
	}
	if _, err := io.WriteString(w, mark); err != nil {
		return err
	}
	return binary.Write(w, binary.BigEndian, p)
}

func readProgress(r *bufio.Reader) (p progress, err error) {
	start, err := r.Peek(len(mark))
	if err != nil && !errors.Is(err, io.EOF) {
		return p, err
	}
	if string(start) != mark {
		return p, nil
	}
	if _, err := r.Discard(len(mark)); err != nil {
		return p, err
	}
	err = binary.Read(r, binary.BigEndian, &p)
	return p, err
}

// machine runs an unchanged raft.FSM. Start it with replica.Open(ctx, cfg, &machine{fsm: fsm}).
type machine struct {
	fsm raft.FSM
	// If you add the methods of replica.Persistent, Commit must store progress, and Applied must load it and set changed.
	progress progress

	at        replica.Position
	changed   bool       // Apply or Restore has run
	capturing sync.Mutex // an FSM expects one call of Snapshot at a time
}

func (m *machine) At(p replica.Position) { m.at = p }

func (m *machine) Apply(c command) any {
	m.changed = true
	if c.Former && !m.progress.begun() {
		return m.fsm.Apply(&raft.Log{Index: formerOffset + m.at.Index, Term: m.at.Term, Data: c.Data})
	}
	m.progress = m.progress.orDefault(time.Unix(0, c.Time), m.at.Index).next(m.at, c)
	return m.fsm.Apply(&raft.Log{
		Index:      m.progress.Last.Index,
		Term:       m.progress.Last.Term,
		AppendedAt: time.Unix(0, m.progress.Time).UTC(),
		Data:       c.Data,
	})
}

func (m *machine) Restore(r io.Reader) error {
	buffered := bufio.NewReader(r)
	p, err := readProgress(buffered)
	if err != nil {
		return err
	}
	m.changed = true
	m.progress = p
	return m.fsm.Restore(io.NopCloser(buffered))
}

func (m *machine) Snapshot() (func(io.Writer) error, error) {
	p := m.progress
	snapshot, err := m.capture()
	if err != nil {
		return nil, err
	}
	return func(w io.Writer) error {
		defer snapshot.Release()
		if err := writeProgress(w, p); err != nil {
			return err
		}
		return persist(snapshot, w)
	}, nil
}

func (m *machine) capture() (raft.FSMSnapshot, error) {
	m.capturing.Lock()
	defer m.capturing.Unlock()
	return m.fsm.Snapshot()
}

var errCancelled = errors.New("the FSM has cancelled its snapshot")

// persist also fails if Persist reports its failure only by Cancel.
func persist(snapshot raft.FSMSnapshot, w io.Writer) error {
	s := &sink{Writer: w}
	if err := snapshot.Persist(s); err != nil {
		return err
	}
	return s.err
}

// sink obeys the first of Close and Cancel, because Persist may defer the other.
type sink struct {
	io.Writer
	closed bool
	err    error
}

func (*sink) ID() string { return "" }

func (s *sink) Close() error {
	s.closed = true
	return nil
}

func (s *sink) Cancel() error {
	if !s.closed {
		s.err = errCancelled
	}
	return nil
}
