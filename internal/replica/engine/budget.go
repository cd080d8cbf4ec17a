package engine

// A state machine gets only so many bytes of entries before it has applied them, so that limit is also the size of its
// largest Commit. After a restart or an outage, thousands of groups of a Host have much to apply at once. So they share
// one budget:
//   - A group may have an eighth of what the others leave free. The more groups are busy, the smaller are their batches.
//   - It may always have a small batch, or one entry of any size. No fact tells a busy state machine from one that is
//     stuck, or waits for this very group. So no group may depend on another one to give its share back. The fewer
//     groups a host has, the larger is that batch.
//   - With large entries, those alone would fill the memory at a restart. So while the budget is used up, a group that
//     replays its log gets none. For the reason above, each tick lets an eighth of the budget pass anyway.

const (
	// applyBudget is the default of Config.ApplyBudget.
	applyBudget = 32 << 20
	// A group may have 1/budgetShares of the free budget, and at least 1/smallShares of the whole one.
	budgetShares = 8
	smallShares  = 4096
	// It may also have an equal part of 1/assuredShares of the whole budget.
	assuredShares = 4
	// An engine tells the others of its use when that has changed by 1/publishedShares of the budget.
	publishedShares = 512

	mostApplying = 4 << 20
	// MostApplyingOfMany is the limit of an in-memory state machine on a Host. It gains nothing from larger batches.
	MostApplyingOfMany = 256 << 10
)

// budget is an engine's view of the budget of its host. All numbers are bytes.
type budget struct {
	size int64
	load *Load
	// used is the sum of share.used over the groups of this engine. Load.applying includes `published` of it.
	used, published int64
	// ceiling is the use of the host from which replays wait for the next tick.
	ceiling int64
}

// hostUses returns the use of all engines.
func (b *budget) hostUses() int64 { return b.load.applying.Load() + b.used - b.published }

// add writes the shared counter only rarely, because that slows down all workers.
func (b *budget) add(bytes int64) {
	b.used += bytes
	if change := b.used - b.published; max(change, -change) >= b.size/publishedShares {
		b.load.applying.Add(change)
		b.published = b.used
	}
}

func (b *budget) tick(workers uint64) {
	b.ceiling = max(b.size, b.hostUses()+b.size/budgetShares/int64(max(1, workers)))
}
