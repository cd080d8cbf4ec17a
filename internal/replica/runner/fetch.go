package runner

// fetching is the transfer of a snapshot to this member. done is closed when it has ended.
type fetching struct {
	cancel func()
	done   <-chan struct{}
}

// BeginFetch notes a new transfer, and stops the former one. The result is closed when that has ended, or is nil.
// While the group runs, only its worker may call BeginFetch and StopFetch.
func (r *Runner) BeginFetch(cancel func(), done <-chan struct{}) (former <-chan struct{}) {
	if r.fetch != nil {
		former = r.fetch.done
	}
	r.StopFetch()
	r.fetch = &fetching{cancel: cancel, done: done}
	return former
}

// StopFetch cancels the latest transfer, if there is one.
func (r *Runner) StopFetch() {
	if r.fetch != nil {
		r.fetch.cancel()
	}
}

// NoteFailedFetch counts a transfer that has failed.
func (r *Runner) NoteFailedFetch() { r.failedFetches.Add(1) }

// FailedFetches returns that count.
func (r *Runner) FailedFetches() uint64 { return r.failedFetches.Load() }
