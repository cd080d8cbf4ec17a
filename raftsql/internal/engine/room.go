package engine

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/replica/base"
	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftsql/internal/pages"
	"github.com/raft/raft/replica"
	"github.com/raft/raft/replica/layer"
)

// Each member reports its room: its own files, and what is free beside them. That changes only with the disk, or through
// other programs. So a writer can hold each transaction against the last reports, without a message.

// Advised returns the room that covers all that happens unasked. The fiftieth is for checksums, checkpoints and the log.
func Advised(database int64) int64 { return 2*database + database/50 + 64*mib }

// demand is what a transaction needs on each member.
type demand struct {
	// before is the size of the database, and added that of the new blocks, which lie beside the old ones for a while.
	before, added int64
	grows         bool
	// rewrites is set for VACUUM and for a restore. An operator can wait with those, so they must harm no member.
	rewrites bool
}

// of returns the bytes that a member with this room needs. Growth must leave a reserve for the other transactions.
func (d demand) of(room int64) int64 {
	overhead := d.before / 50
	needed := d.before + d.added + overhead
	if d.grows {
		reserve := min(60*mib, room*2/3) + d.before/64
		return needed + reserve
	}
	forLog := min(36*mib, room*3/8)
	return needed + forLog
}

// report is the room of a member, or 0 if that is not known.
type report struct {
	replica.MemberStatus
	room int64
}

// census is the result of a survey. It is never changed.
type census struct {
	at      time.Time
	reports []report
}

// refusal returns nil if the transaction fits on a majority. So one small disk among three stops no writes.
func (c *census) refusal(d demand) error {
	var lacking []string
	margin, harms := 0, false
	for _, r := range c.reports {
		lacks := r.room > 0 && d.of(r.room) > r.room
		if r.Voter && !lacks && r.Silent == 0 {
			margin++
		} else if r.Voter {
			margin--
		}
		if lacks && r.Silent == 0 && (r.Voter || d.rewrites) {
			harms = harms || d.rewrites && d.added >= largeChange && !r.Full && !r.Unfit
			lacking = append(lacking, fmt.Sprintf("member %d (%s) needs %s more disk space", r.ID, r.Address, InMiB(d.lack(r.room))))
		}
	}
	if len(lacking) == 0 || margin > 0 && !harms {
		return nil
	}
	return fmt.Errorf("raftsql: %w: %s: %s", replica.ErrFull, strings.Join(lacking, ", "), d.remedy())
}

// lack returns how much more room would do. The shares of a small disk grow with it.
func (d demand) lack(room int64) int64 {
	enough := room
	for d.of(enough) > enough {
		enough = d.of(enough)
	}
	return enough - room
}

func (d demand) remedy() string {
	switch {
	case d.rewrites:
		return "the disk must hold both the old and the new database, so enlarge the disk. " +
			"The space of deleted rows is reused without VACUUM"
	case d.grows:
		return "this transaction would grow the database beyond the available disk space, so enlarge the disk, or delete rows"
	}
	return "use smaller transactions, or enlarge the disk"
}

// InMiB rounds up.
func InMiB(bytes int64) string { return fmt.Sprintf("%d MiB", (bytes+mib-1)/mib) }

// rooms is what this member knows of the disks.
type rooms struct {
	own  atomic.Int64
	last atomic.Pointer[census]
	due  chan struct{}
}

// censusPause lies between two surveys of a member that writes.
const censusPause = time.Second

func (e *Engine) reportRoom() {
	d := e.machine.disk
	if d.Space == nil {
		return
	}
	for range 3 { // files may come and go between the readings
		before, size := d.Space()
		if size == 0 {
			return
		}
		used := d.Used()
		after, _ := d.Space()
		e.rooms.own.Store(used + max(before, after))
		if max(before-after, after-before) < mib {
			break
		}
	}
	e.Layer.ReportRoom(e.rooms.own.Load())
}

func (e *Engine) watchRoom(ctx context.Context) {
	for warned := false; ctx.Err() == nil && e.machine.disk.Space != nil; _ = notify.Sleep(ctx, 2*diskPause) {
		e.reportRoom()
		warning := e.RoomWarning(e.rooms.own.Load())
		if warning != "" && !warned {
			e.log.Warn(warning)
		}
		warned = warning != ""
	}
}

func (e *Engine) watchOthers(ctx context.Context) {
	for notify.Receive(ctx, e.rooms.due) {
		e.takeCensus(ctx)
		_ = notify.Sleep(ctx, censusPause)
	}
}

func (e *Engine) takeCensus(ctx context.Context) *census {
	known := map[uint64]int64{}
	for _, r := range cmp.Or(e.rooms.last.Load(), &census{}).reports {
		known[r.ID] = r.room
	}
	for _, s := range e.Survey(layer.SkipTests(ctx)) {
		if u := s.Usage; u != nil && u.DiskSize > 0 {
			known[s.ID] = cmp.Or(u.Room, min(u.DiskSize, u.DiskFree+u.LogSize+e.Outline().Size))
		}
	}
	c := &census{at: time.Now()}
	for _, m := range e.Status().Members {
		c.reports = append(c.reports, report{MemberStatus: m, room: known[m.ID]})
	}
	e.rooms.last.Store(c)
	return c
}

// largeChange is the size from which a transaction can afford a survey of its own.
const largeChange = 8 * mib

// requireRoom is called before a draft commits. A small transaction that does not grow the file is always tried:
// it may be the way out.
func (e *Engine) requireRoom(ctx context.Context, base pages.Version, draft *pages.View, replaced bool) error {
	d := demand{before: base.Size, added: draft.Written(), grows: draft.Size > base.Size}
	small := d.added <= pages.Step && !replaced
	if e.rooms.own.Load() == 0 || small && !d.grows {
		return nil
	}
	if !small {
		committed := e.machine.hold()
		d.before = committed.File.Current.Size
		d.added = draft.Beyond(committed.File.Current)
		committed.File.Release()
		d.rewrites = draft.Schema != base.Schema && d.added >= draft.Size*7/8
	}
	c := cmp.Or(e.rooms.last.Load(), &census{})
	age := time.Since(c.at)
	mayLackRoom := func() bool {
		return c.refusal(d) != nil || (c.reports == nil && Advised(draft.Size) > e.rooms.own.Load())
	}
	if d.added >= largeChange || (age > diskPause && mayLackRoom()) {
		c = e.takeCensus(ctx)
	} else if age > censusPause {
		notify.Send(e.rooms.due)
	}
	return c.refusal(d)
}

// missing returns how many bytes this member lacks of the Advised room.
func (e *Engine) missing() int64 {
	if own := e.rooms.own.Load(); own > 0 {
		return max(0, Advised(e.Outline().Size)-own)
	}
	return 0
}

// RoomWarning says what a member with this room lacks, or "".
func (e *Engine) RoomWarning(room int64) string {
	size := e.Outline().Size
	if room == 0 || room >= Advised(size) {
		return ""
	}
	const form = "the disk needs %s more for a database of %s. %s"
	advice := "This member may be unable to catch up after downtime: enlarge its disk, or delete rows and run VACUUM"
	if (demand{before: size, added: pages.Step, grows: true}).of(room) > room {
		advice = "New rows can only reuse the space of deleted rows, and VACUUM has enough disk space only if few rows remain: " +
			"enlarge the disk, or delete rows. " +
			"If this member still does not catch up, replace it"
	}
	return fmt.Sprintf(form, InMiB(Advised(size)-room), InMiB(size), advice)
}

func (e *Engine) diskWarnings() (all []base.Reason) {
	if warning := e.RoomWarning(e.rooms.own.Load()); warning != "" {
		all = append(all, base.Because(base.CauseDiskSmall, warning))
	}
	if err := e.machine.shortage.err(); err != nil {
		all = append(all, base.Because(base.CauseDiskFull, err.Error()))
	}
	return all
}
