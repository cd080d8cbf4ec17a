package simhost

import (
	"bufio"
	"io"

	"github.com/raft/raft/internal/replica/base"
)

// No command makes every state machine diverge. So the simulator keeps one byte beside the state, its taint, which
// digests and snapshots include. The results of commands and reads stay right.

// taintSign precedes the taint at the beginning of a snapshot. The snapshot of an untainted state has neither.
const taintSign = "\x00simhost: diverged\x00"

// withTaint lets the function of a Snapshot or Digest write the present taint first.
func (m *observedMachine) withTaint(write func(io.Writer) error, err error) (func(io.Writer) error, error) {
	taint := m.disk.Taint
	if taint == 0 || write == nil {
		return write, err
	}
	return func(w io.Writer) error {
		if _, err := w.Write(append([]byte(taintSign), taint)); err != nil {
			return err
		}
		return write(w)
	}, err
}

// restoreTaint takes the taint of a snapshot, and returns the rest.
func (m *observedMachine) restoreTaint(r io.Reader) io.Reader {
	if !m.mayDiverge {
		return r
	}
	rest := bufio.NewReader(r)
	m.disk.Taint = 0
	if head, err := rest.Peek(len(taintSign) + 1); err == nil && string(head[:len(taintSign)]) == taintSign {
		m.disk.Taint = head[len(taintSign)]
		_, _ = rest.Discard(len(head)) // these bytes are in the buffer
	}
	return rest
}

// emptyDigest stands in for the Digest of a state machine that has none. Only the taint then tells states apart.
func emptyDigest() (func(io.Writer) error, error) { return func(io.Writer) error { return nil }, nil }

// SaysDiverged reports whether the status gives a divergence as the reason why the member is not ready.
func (m *Member) SaysDiverged() bool {
	return m.View().Diverged && m.Status().UnreadyCause == base.CauseDiverged
}

// Answers counts the results of commands and the reads that the program has got from this member.
func (m *Member) Answers() int { return m.answers }

// Restores counts the calls of Restore since the start has set up the state.
func (m *Member) Restores() int { return m.observed.restores }
