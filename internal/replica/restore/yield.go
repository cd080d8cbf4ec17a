package restore

// Yield lets commands go on while the restore of this member stalls. The member stops keeping its attempt alive, so the
// leader cancels it. The zero value has not yielded.
//
// A slow disk looks like a hanging one, and a slow link behind a proxy like one that drops large packets. They would
// fail each attempt in this way, so only one attempt of a restore yields. The next one holds no command back until it
// has shown that it can advance: it begins with a read, which needs the disk and the link from the leader, and its
// first piece holds data, which needs the link to the leader.
type Yield struct {
	attempt uint64 // the id of the attempt that has yielded, or 0
	failAt  uint64 // the tick by which a first piece must be committed, or 0
}

// Stalled is called when an attempt does not advance. It reports whether that attempt yields.
func (y *Yield) Stalled(id uint64) (yields bool) {
	if y.attempt == 0 {
		y.attempt = id
	}
	return y.attempt == id
}

// Attempt returns the id of the attempt that has yielded, or 0.
func (y *Yield) Attempt() uint64 { return y.attempt }

// Interrupted is called when an attempt must begin again. It reports whether the first piece must then hold data.
func (y *Yield) Interrupted(now uint64) (testsLink bool) {
	if y.attempt != 0 && y.failAt == 0 {
		y.failAt = now + patientTicks
	}
	return y.attempt != 0
}

// Advanced is called when a piece counts. If that is of another member's restore, this one only waits for its turn.
func (y *Yield) Advanced() { y.failAt = 0 }

// Fails reports whether no attempt has begun for too long.
func (y *Yield) Fails(now uint64) bool { return y.failAt != 0 && now >= y.failAt }
