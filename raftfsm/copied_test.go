package raftfsm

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

// This file is the wrapper that users copied from 0.7. Only some names differ.

const mark07 = "\xff\x00wrapped FSM 1\n"

const formerOffset07 = 1 << 40

type command struct {
	Data []byte
	Time int64 // in Unix nanoseconds

	Former bool
}

func newCommand(data []byte) command { return command{Data: data, Time: time.Now().UnixNano()} }

func (c command) MarshalBinary() ([]byte, error) {
	if c.Former {
		return bytes.Clone(c.Data), nil
	}
	header := binary.BigEndian.AppendUint64([]byte(mark07), uint64(c.Time))
	return append(header, c.Data...), nil
}

func (c *command) UnmarshalBinary(encoded []byte) error {
	rest, marked := bytes.CutPrefix(bytes.Clone(encoded), []byte(mark07))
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

type progress struct {
	Offset  replica.Position // added to the positions of the log
	Last    replica.Position // the FSM has seen nothing higher
	LogTerm uint64           // the last command's term in the log
	Time    int64            // the last command's Time
}

func (p progress) begun() bool { return p != progress{} }

func (p progress) orDefault(now time.Time, logged uint64) progress {
	if p.begun() {
		return p
	}
	p = progressAfter07(replica.Position{
		Index: 2*formerOffset07 + uint64(max(0, now.UnixMicro())),
		Term:  formerOffset07 + uint64(max(0, now.UnixMilli())),
	})
	p.Offset.Index -= logged // otherwise the indexes would run ahead of the clock
	return p
}

func progressAfter07(last replica.Position) progress { return progress{Offset: last, Last: last} }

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

func writeProgress07(w io.Writer, p progress) error {
	if !p.begun() {
		return nil
	}
	if _, err := io.WriteString(w, mark07); err != nil {
		return err
	}
	return binary.Write(w, binary.BigEndian, p)
}

func readProgress07(r *bufio.Reader) (p progress, err error) {
	start, err := r.Peek(len(mark07))
	if err != nil && !errors.Is(err, io.EOF) {
		return p, err
	}
	if string(start) != mark07 {
		return p, nil
	}
	if _, err := r.Discard(len(mark07)); err != nil {
		return p, err
	}
	err = binary.Read(r, binary.BigEndian, &p)
	return p, err
}

type machine struct {
	fsm raft.FSM

	progress progress

	at        replica.Position
	changed   bool       // Apply or Restore has run
	capturing sync.Mutex // an FSM expects one call of Snapshot at a time
}

func (m *machine) At(p replica.Position) { m.at = p }

func (m *machine) Apply(c command) any {
	m.changed = true
	if c.Former && !m.progress.begun() {
		return m.fsm.Apply(&raft.Log{Index: formerOffset07 + m.at.Index, Term: m.at.Term, Data: c.Data})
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
	p, err := readProgress07(buffered)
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
		if err := writeProgress07(w, p); err != nil {
			return err
		}
		return persist(snapshot, w, "")
	}, nil
}

func (m *machine) capture() (raft.FSMSnapshot, error) {
	m.capturing.Lock()
	defer m.capturing.Unlock()
	return m.fsm.Snapshot()
}
