package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/httpapi"
	"github.com/raft/raft/raftexample/raftnode"
	"github.com/raft/raft/raftpb"
)

const (
	// roomPause is the time between measurements of the free space.
	roomPause = time.Second
	// roomAge is how long writes may rely on a measurement of the free space. This time is short,
	// because other members may fill the same disk.
	roomAge = 50 * time.Millisecond
	// One byte of a value may need up to roomFactor bytes on disk: in the log, in the state, and
	// again while the database merges files.
	roomFactor = 4
)

// room checks whether the disk is nearly full. If so, this member refuses writes that add data, but
// still votes, and serves reads and deletes. A completely full disk would stop the member.
type room struct {
	// reserve is the number of bytes that must stay free. 0 turns the check off.
	reserve uint64
	// left returns how many more bytes of data the disk can take, or an error if that is unknown.
	left func() (uint64, error)
	log  *slog.Logger

	mu         sync.Mutex
	measuredAt time.Time
	freeBytes  uint64
	known      bool // false if the last measurement of freeBytes failed
	low        bool
	writing    uint64 // the total size of the writes in progress
	unmeasured uint64 // the total size of the writes that freeBytes may not reflect yet
	// refusing is true while the disk has no room for the entries that the leader sends.
	refusing bool
	// refusedIndex is the index of the first uncommitted entry that this member has refused, or 0.
	refusedIndex uint64
	refusedAt    time.Time
}

// take reserves room for a write of this size. If it succeeds, call done() after the write.
func (r *room) take(size int) (done func(), ok bool) {
	if r.reserve == 0 {
		return func() {}, true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	n := uint64(size)
	// Measure again if the last result is too old, or shows no room for this write. But while writes
	// are being refused (r.low), rely on the periodic measurement.
	if !r.low && (!r.fits(n) || time.Since(r.measuredAt) > roomAge) {
		r.measureLocked(n)
	}
	if r.low {
		return nil, false
	}
	r.writing += n
	r.unmeasured += n
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.writing -= n
	}, true
}

// fits reports whether the reserve would still be free after a write of n bytes. It returns true if
// the free space is unknown.
func (r *room) fits(n uint64) bool {
	return !r.known || r.freeBytes >= r.reserve && (r.unmeasured+n)*roomFactor <= r.freeBytes-r.reserve
}

// isLow reports whether writes that add data are refused.
func (r *room) isLow() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.low
}

func (r *room) measure() {
	if r.reserve == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.measureLocked(0)
}

// measureLocked measures the free space, and checks whether there is room for a write of n bytes.
// The caller holds mu.
func (r *room) measureLocked(n uint64) {
	bytes, err := r.left()
	r.measuredAt, r.freeBytes, r.known, r.unmeasured = time.Now(), bytes, err == nil, r.writing
	was := r.low
	if was {
		// Accept writes again only when 1.25 times the reserve is free. Divide the extra quarter by
		// roomFactor, because r.fits multiplies n by that factor.
		n += r.reserve / (4 * roomFactor)
	}
	r.low = !r.fits(n)
	switch {
	case r.low && !was:
		r.log.Warn("the disk is nearly full: writes that add data are refused", "left", bytes, "reserve", r.reserve)
	case was && !r.low:
		r.log.Info("disk space is available again", "left", bytes)
	}
}

// An append of at most smallAppend bytes may use more of the reserve than a larger one. Deletes,
// changes of the members, and the first entry of a new leader are that small.
const smallAppend = 4 << 10

// refusedCommitWait is how long the other members get to commit an entry that this member has
// refused. If the entry is still uncommitted after this time, they probably need this member for a
// majority. This member then lets large appends use as much of the disk reserve as small ones.
const refusedCommitWait = time.Second

// admitAppend reports whether there is room for the entries of an append. It gets the index of the
// first entry, the commit index of the leader, and the total size of the entries in bytes.
//
// Refusing entries is better than filling the disk. With a full disk, the member would stop, and
// could not start again. A member that refuses entries only falls behind until it has room. The
// price: if the others need this member for a majority, nothing is committed until then.
func (r *room) admitAppend(first, commit uint64, size int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if commit >= r.refusedIndex {
		r.refusedIndex = 0
	}
	needed := r.refusedIndex != 0 && time.Since(r.refusedAt) >= refusedCommitWait
	ok := r.admit(size, needed || size <= smallAppend)
	if !ok && first > commit && (r.refusedIndex == 0 || first < r.refusedIndex) {
		r.refusedIndex, r.refusedAt = first, time.Now()
	}
	return ok
}

// admitPart reports whether there is room for a part of a snapshot.
func (r *room) admitPart(size int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.admit(size, false)
}

// admit reports whether there is room for size bytes from another member.
//
// When less than the reserve is free, this member refuses the writes of its own clients. But a
// leader with more room still sends appends. This member accepts an append if half of the reserve
// stays free. For an urgent append, an eighth of the reserve is enough.
func (r *room) admit(size int, urgent bool) bool {
	if r.reserve == 0 {
		return true
	}
	n := uint64(size)
	least := r.reserve / 2
	if urgent {
		least = r.reserve / 8
	}
	enough := func() bool { return !r.known || r.freeBytes >= least+(r.unmeasured+n)*roomFactor }
	if !enough() || time.Since(r.measuredAt) > roomAge {
		r.measureLocked(0)
	}
	ok := enough()
	if ok {
		r.unmeasured += n
	}
	if !urgent && ok == r.refusing {
		r.refusing = !ok
		if ok {
			r.log.Info("disk space is available again: accepting data from the leader")
		} else {
			r.log.Error("the disk is full: this member falls behind until disk space is freed", "left", r.freeBytes, "reserve", r.reserve)
		}
	}
	return ok
}

// admission passes messages and snapshots from other members on to the node. It drops appends and
// snapshots for which the disk has no room; the leader sends them again later.
type admission struct {
	*raftnode.Node
	room *room
}

func (a admission) Process(ctx context.Context, m *raftpb.Message) error {
	if m.Type == raftpb.MsgApp && len(m.Entries) > 0 {
		size := 0
		for _, e := range m.Entries {
			size += len(e.Data)
		}
		if !a.room.admitAppend(m.Entries[0].Index, m.Commit, size) {
			return nil
		}
	}
	return a.Node.Process(ctx, m)
}

func (a admission) ReceiveSnapshot(ctx context.Context, m *raftpb.Message, body io.Reader) error {
	return a.Node.ReceiveSnapshot(ctx, m, &admittedBody{body: body, room: a.room})
}

// admittedBody is the body of a snapshot. Read returns an error when the disk has no room for more.
type admittedBody struct {
	body io.Reader
	room *room
}

var errNoRoom = errors.New("the disk of this member is full")

func (b *admittedBody) Read(p []byte) (int, error) {
	n, err := b.body.Read(p)
	if n > 0 && !b.room.admitPart(n) {
		return 0, errNoRoom
	}
	return n, err
}

const roomPath = peerPrefix + "/room"

// roomAnswer is the answer of a member about its disk.
type roomAnswer struct {
	Full bool `json:"full"`
}

// shortage records whether so many disks are full that no majority has room. During a shortage,
// this member refuses all puts. If a put entered the log, it could not be committed, and would
// block all later entries, even deletes.
type shortage struct {
	// full has the ids of the voters with a full disk. It is nil if there is no shortage.
	full atomic.Pointer[[]uint64]
}

func (s *shortage) err() error {
	full := s.full.Load()
	if full == nil {
		return nil
	}
	return fmt.Errorf("%w: there is no majority without these members, whose disks are nearly full: %s; free disk space on them",
		httpapi.ErrNoSpace, strings.ReplaceAll(strings.Trim(fmt.Sprint(*full), "[]"), " ", ", "))
}

// update checks whether there is still a majority with room. It gets the number of voters, the ids
// of those with a full disk, and the number of those that do not answer.
func (s *shortage) update(voters int, full []uint64, silent int) {
	majority := voters/2 + 1
	if len(full) == 0 || voters-silent < majority || voters-silent-len(full) >= majority {
		s.full.Store(nil)
		return
	}
	s.full.Store(&full)
}

// askForRoom asks all voters whether their disks are full.
func (m *Member) askForRoom(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reportWait)
	defer cancel()
	voters := slices.DeleteFunc(m.membersAsReached(), func(o api.Member) bool { return o.Role != api.RoleVoter })
	var mu sync.Mutex
	var full []uint64
	silent := 0
	var all sync.WaitGroup
	for _, voter := range voters {
		all.Go(func() {
			isFull, err := m.hasFullDisk(ctx, voter)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case err != nil:
				silent++
			case isFull:
				full = append(full, voter.ID)
			}
		})
	}
	all.Wait()
	slices.Sort(full)
	m.shortage.update(len(voters), full, silent)
	if m.shortage.err() == nil && m.room.isLow() {
		m.handOverForRoom(ctx, voters, full)
	}
}

// handOverForRoom transfers leadership from this member, whose disk is full, to a voter with room. A
// follower with a full disk can refuse entries and fall behind, but a leader must store every write.
func (m *Member) handOverForRoom(ctx context.Context, voters []api.Member, full []uint64) {
	for _, p := range m.node.Status().Peers { // only the leader has Peers in its status
		isVoter := slices.ContainsFunc(voters, func(v api.Member) bool { return v.ID == p.ID })
		if !p.Active || !isVoter || slices.Contains(full, p.ID) {
			continue
		}
		m.log.Warn("the disk is nearly full: transferring leadership to another member", "to", p.ID)
		if err := m.node.TransferLeader(ctx, p.ID); err != nil {
			m.log.Warn("leadership was not handed over: the transfer failed", "to", p.ID, "why", err)
		}
		return
	}
}

func (m *Member) hasFullDisk(ctx context.Context, voter api.Member) (bool, error) {
	if voter.ID == m.cfg.ID {
		return m.room.isLow(), nil
	}
	var answer roomAnswer
	_, err := m.peers.askJSON(ctx, http.MethodGet, voter.URL+roomPath, &answer)
	return answer.Full, err
}
