package raftlog

// reserve is room on a disk that may need new blocks to overwrite a file. There, spare files hold no
// room for the log. The log releases the reserve when a write finds the disk full. That makes room for
// the entries under way, for votes and for compactions.
//
// A nil *reserve stands for a disk that needs none, or cannot have one.
type reserve struct {
	space space
	held  bool
	// essential: every write needs new blocks, not only a write to a file that was copied.
	essential bool
}

// space is a file without a name, so that no copy of the directory shares its blocks.
type space interface {
	// allocate makes the file take reserveSize bytes. It fails unless as much room remains.
	allocate() error
	Truncate(size int64) error
	Close() error
}

const reserveSize = 8 << 20

// take gets the room if the log does not hold it.
func (r *reserve) take() error {
	if r == nil || r.held {
		return nil
	}
	err := r.space.allocate()
	r.held = err == nil
	return err
}

func (r *reserve) isHeld() bool { return r != nil && r.held }

func (r *reserve) release() {
	if r.isHeld() {
		_ = r.space.Truncate(0) // if this fails, the log goes on refusing writes
		r.held = false
	}
}

func (r *reserve) close() {
	if r != nil {
		r.release()
		_ = r.space.Close() // the file holds no data
	}
}

// openReserve gives an open log its reserve. A full disk does not keep the log from opening.
func (l *Log) openReserve() {
	if _, real := l.opts.FS.(osFS); real {
		l.reserve = newReserve(l.dir)
	}
	if err := l.reserve.take(); err != nil && l.reserve.essential {
		l.stall.room = true
		_ = l.spares.setFull(l.dir, err) // Full returns this error from now on
	}
}
