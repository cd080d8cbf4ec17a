package program

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/raft/raft"
	"github.com/raft/raft/rafttest/internal/coresim"
)

var (
	errDown    = errors.New("the member is down")
	errNoQuery = errors.New("Process.Query is nil")
)

// timeout is the longest time that a client waits.
func (r *run) timeout() time.Duration { return cmp.Or(r.Timeout, r.clock.units(6)) }

// request makes one call, and records it.
func (r *run) request(s *server, in coresim.Operation, timeout time.Duration) error {
	p := s.serving()
	if p == nil || r.ctx.Err() != nil {
		return errDown
	}
	name, function := "Do", p.api.Load().Do
	if in.Read {
		name, function = "Query", p.api.Load().Query
	}
	if function == nil {
		return errNoQuery
	}
	when := &circumstances{member: s.name(), process: p, call: s.status()}
	op := porcupine.Operation{Input: in, Output: []byte(nil), Call: r.history.begin(), Metadata: when}
	answered := r.recording.call(s, in, when)
	var answer []byte
	var result error
	err := errDown
	if p.call(name, timeout, func(ctx context.Context, _ *Process) { answer, result = function(ctx, bytes.Clone(in.Data)) }) {
		err = result
	}
	when.at = r.clock.now()
	when.answer = s.status()
	switch {
	case err == nil:
		op.Output = bytes.Clone(answer)
		if answer == nil && !in.Read {
			op.Output = []byte{} // to a Model, nil means that the outcome of a write is unknown
		}
		r.history.end(op, true)
	case in.Read:
	case !errors.Is(err, raft.ErrProposalDropped):
		r.history.end(op, false)
	case when.answer.Proposals > when.call.Proposals:
		r.history.doubt(op)
	}
	answered(op.Output.([]byte), err)
	return err
}

// write sends a random command, and returns a question about it.
func (r *run) write(s *server, timeout time.Duration) (question []byte, err error) {
	command, question := r.history.command(r.Workload, r.clock.noise(sourceClient, s.id))
	if err = r.request(s, coresim.Operation{Data: command}, timeout); err == nil {
		r.history.remember(question)
	}
	return question, err
}

func (r *run) read(s *server, question []byte, timeout time.Duration) error {
	return r.request(s, coresim.Operation{Read: true, Data: question}, timeout)
}

// together runs n functions concurrently, and waits for them. Each begins at its own instant.
func (r *run) together(n int, spread time.Duration, f func(i int)) {
	var wg sync.WaitGroup
	for i := range n {
		delay := r.clock.draw(spread, sourceClient, uint64(i))
		wg.Go(func() {
			time.Sleep(delay)
			f(i)
		})
	}
	wg.Wait()
}

// writeAndReadBack reads an acknowledged write at once on all members, while some have not applied it.
func (r *run) writeAndReadBack(s *server, all []*server, timeout time.Duration) {
	question, err := r.write(s, timeout)
	if err != nil {
		return
	}
	r.goroutines.Go(func() {
		r.together(len(all), time.Microsecond, func(i int) { _ = r.read(all[i], question, timeout) })
	})
}

// startClients gives each member two clients. One waits long enough to see the end of most faults.
// The other gives up early, so that calls keep coming.
func (r *run) startClients() (stop func()) {
	if r.plan.quiet {
		return func() {}
	}
	ctx, stop := context.WithCancel(r.ctx)
	all := slices.Clone(r.servers)
	for _, s := range all {
		for _, timeout := range []time.Duration{r.timeout(), r.timeout() / 20} {
			r.goroutines.Go(func() {
				for r.clock.sleepToSlot(ctx, r.clock.units(0.2*float64(len(all))), sourceClient, s.id, uint64(timeout)) {
					r.actAsClient(s, all, timeout)
				}
			})
		}
	}
	return stop
}

// actAsClient ignores errors, because any call may fail during a fault.
func (r *run) actAsClient(s *server, all []*server, timeout time.Duration) {
	switch noise := r.clock.noise(sourceClient); noise % 8 {
	case 0, 1:
		_ = r.read(s, r.history.question(r.Workload, noise), timeout)
	case 2, 3:
		r.writeAndReadBack(s, all, timeout)
	case 4:
		r.burst(s, 3, timeout)
	default:
		_, _ = r.write(s, timeout)
	}
}

// burst sends n writes that overlap, and reports whether any was acknowledged.
func (r *run) burst(s *server, n int, timeout time.Duration) bool {
	errs := make([]error, n)
	r.together(n, r.clock.units(0.004), func(i int) { _, errs[i] = r.write(s, timeout) })
	return slices.Contains(errs, nil)
}

// audit asks all members about recent writes. So a wrong state shows before a snapshot replaces it.
func (r *run) audit() {
	questions := r.history.toAudit(r.rand)
	r.together(len(r.servers), time.Microsecond, func(i int) {
		var wg sync.WaitGroup
		for _, question := range questions {
			wg.Go(func() { _ = r.read(r.servers[i], []byte(question), r.timeout()) })
		}
		wg.Wait()
	})
}
