package host

import (
	"sync/atomic"
	"time"

	"github.com/raft/raft/internal/core/hooks"
	"github.com/raft/raft/internal/replica/disk"
	"github.com/raft/raft/internal/replica/wire"
)

// spacePause lies between two readings of the disk space, unless the log is written.
const spacePause = 5 * time.Second

// diskSpace is the last result of disk.Measurable.
type diskSpace struct {
	free, size atomic.Int64
	// changed gets a signal in each tick with a write.
	changed chan struct{}
}

// left implements engine.Config.Free.
func (s *diskSpace) left() (bytes int64, known bool) { return s.free.Load(), s.size.Load() > 0 }

// watchSpace reads the disk space until the host ends. A worker must not do that, because the disk may hang.
func (h *Host) watchSpace() {
	files, measurable := h.Identity().FS().(disk.Measurable)
	for measurable {
		free, size := files.Space(h.cfg.Dir)
		h.space.free.Store(free)
		h.space.size.Store(size)
		if free < hooks.LittleRoom {
			h.trimLog()
		}
		select {
		case <-h.ctx.Done():
			return
		case <-h.space.changed:
		case <-time.After(spacePause):
			h.shrinkLog()
		}
	}
}

// shrinkLog gives room back, and more of it if the host has started a replica.Pinner. The next write reports a failure.
func (h *Host) shrinkLog() {
	if h.IsFrugal() {
		_ = h.log.Shrink()
	} else {
		h.trimLog()
	}
}

func (h *Host) trimLog() { h.log.TrimSpares(hooks.Key{}) }

// usage implements engine.Config.Usage.
func (h *Host) usage() *wire.Usage {
	log := h.log.Stats()
	commands := h.Commands.Get()
	u := &wire.Usage{
		Uptime: time.Since(h.started), Commands: commands.Count, CommandTime: commands.Sum, LogWrites: log.Writes, LogTime: log.Time,
		LogSize: log.Size, DiskSize: h.space.size.Load(), DiskFree: h.space.free.Load(), Room: h.Room.Load(),
	}
	if total := h.Transactions.Load(); total != nil && *total != nil {
		u.CountsTransactions = true
		u.Transactions, u.TransactionTime = (*total)()
	}
	return u
}
