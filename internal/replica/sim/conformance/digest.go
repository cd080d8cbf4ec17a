package conformance

import (
	"bytes"
	"io"

	"github.com/raft/raft/replica"
)

// Member.Verify compares the digests of the members: the bytes that a replica.Digester writes, or
// else those of a snapshot. Unequal digests of equal states are a mistake only for a Digester.

const (
	// EqualDigests tries digestSeeds scripts of digestLength commands, or one for a slow machine.
	digestSeeds  = 4
	digestLength = 200
	// Each copy writes its digest digestTries times, because a small map often keeps its order.
	digestTries = 8
)

// EqualDigests reports whether equal states of the machine give equal digests, so that Member.Verify
// raises no false alarm. It is false for a machine that fails: Seed reports why.
func (t *Tester) EqualDigests() bool {
	if !t.digestsStudied {
		t.digestsStudied, t.unequal = true, t.studyDigests()
	}
	return t.unequal == nil
}

// studyDigests returns an example of equal states with different digests, another failure, or nil.
func (t *Tester) studyDigests() *finding {
	if _, v := t.prepare(1); v != nil {
		return &finding{}
	}
	return guard(func() {
		for seed := uint64(1); seed <= digestSeeds; seed++ {
			t.digestsAgree(script{commands: t.commands(seed, digestLength), cut: digestLength / 2})
			if expensive := t.persistent || t.large; expensive {
				break
			}
		}
		// A time in seconds differs too rarely for the comparisons above.
		c := t.start()
		defer c.close()
		if first := c.digest(); showsNow(string(first)) {
			sleepUntilNextSecond()
			c.mustDigest(first, "a second later")
		}
	})
}

// noteBlankSnapshots compares the snapshots of new machines under the false clocks. That finds a time
// in any encoding.
func (t *Tester) noteBlankSnapshots(want, have snapshot, where string) {
	if !t.habits.digests && !t.digestsStudied && !bytes.Equal(want.data, have.data) {
		t.digestsStudied = true
		t.unequal = &finding{cause: digestDiffers, example: where + ", the bytes of a new state machine are " + contrast(want.data, have.data)}
	}
}

// beginDigest calls Digest, or Snapshot if there is none. Its result writes the digest.
func (c *instance) beginDigest() func() []byte {
	m, ok := c.machine.(replica.Digester)
	if !ok {
		write := c.beginSnapshot()
		return func() []byte { return write().data }
	}
	c.flush()
	var write func(replica.DigestWriter) error
	c.call(digestFails, "Digest", func() (err error) {
		write, err = m.Digest()
		return err
	})
	applied := c.applied
	return func() []byte {
		var digest bytes.Buffer
		if err := recovered(func() error { return write(struct{ io.Writer }{&digest}) }); err != nil {
			stop(digestFails, applied, "writing the digest fails: %v", err) // Apply may be changing c.applied
		}
		return digest.Bytes()
	}
}

func (c *instance) digest() []byte { return c.beginDigest()() }

// mustDigest stops the experiment unless the copy writes the given digest each time.
func (c *instance) mustDigest(want []byte, who string) {
	for range digestTries {
		if have := c.digest(); !bytes.Equal(want, have) {
			stop(digestDiffers, c.applied, "%s, the bytes are %s", who, contrast(want, have))
		}
	}
}

// digestsAgree brings copies to one state in the ways in which members get there, and compares their
// digests.
func (t *Tester) digestsAgree(s script) []finding {
	before, after := s.commands[:s.cut], s.commands[s.cut:]
	original := t.start(before...)
	defer original.close()
	taken := original.snapshot()
	want := original.digest()
	original.mustDigest(want, "in a second call")
	restored := t.startFrom(taken)
	defer restored.close()
	restored.mustDigest(want, "in "+restoredCopy)

	original.applyAll(after)
	last := original.digest()
	original.read()
	original.mustDigest(last, "in a second call")
	restored.applyAll(after)
	restored.mustDigest(last, "in "+restoredCopy+" and applies more commands")
	twin := t.start(s.commands...)
	defer twin.close()
	twin.mustDigest(last, "in another copy of the state machine")
	twin.restore(taken)
	twin.mustDigest(want, "in a used state machine that restores a snapshot")
	return nil
}

// digestOne calls Digest in one of two copies between the commands. That must make no difference.
func (t *Tester) digestOne(s script) []finding {
	return t.disturbOne(s, digestWrites, "a copy that has computed digests", func(c *instance) { c.digest() })
}

// digestLate applies more commands before a digest is written. They must not change the digest.
func (t *Tester) digestLate(s script) []finding {
	if t.habits.digestWaits {
		return nil
	}
	c := t.start(s.commands[:s.cut]...)
	defer func() {
		if t.habits.obstacle == nil { // otherwise Apply still runs
			c.close()
		}
	}()
	early := c.digest()
	write := c.beginDigest()
	var late []byte
	var proof, failed *finding
	apply := func() { proof = guard(func() { c.applyAll(s.commands[s.cut:]) }) }
	finish := func() { failed = guard(func() { late = write() }) }
	// Like Snapshot, Digest may hold a lock until its function has run.
	t.habits.digestWaits = t.beforeWriter(apply, finish)
	if !t.habits.digestWaits {
		finish()
	}
	switch {
	case proof != nil:
		panic(proof)
	case failed != nil:
		stop(digestShared, s.cut, "after later commands, %s", failed.example)
	case !bytes.Equal(early, late):
		stop(digestShared, s.cut, "after later commands, the bytes are %s", contrast(early, late))
	}
	return nil
}
