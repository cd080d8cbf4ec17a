package raftsql_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/raftsql/internal/engine"
)

// archiveJudge lets faults happen to a cluster and its store. Then each moment must come back exactly. An error needs an excuse.
// Whenever a member says "up to date", the extraction must give its state.
type archiveJudge struct {
	*archived
	story *story
	// Moments before excusedUntil may be lost.
	excusedUntil time.Time
	// After a wrong clock, a moment may be ambiguous.
	hadWrongClock bool
	// unnoticed says that the members have not had the time to notice a change of the store.
	unnoticed bool
}

func TestJudgeArchive(t *testing.T) {
	t.Parallel()
	forSeeds(t, tier.Size(1, 20), judgeArchive)
}

func judgeArchive(t *testing.T, seed uint64) {
	s := newStory(t, seed)
	keep := []time.Duration{time.Minute, 12 * time.Minute}[seed%2]
	j := &archiveJudge{archived: newArchived(t, archive.Options{Keep: keep}), story: s}
	faults := []func(){
		j.crash, j.crashAll, j.cutOffOne, j.failStore, j.failStore, j.listLate, j.setClock, j.goBack, j.loseObject, j.pause, j.rebuild,
		j.secondCluster, j.cloneCluster, j.blockObject, j.disorder,
	}
	j.work(1, 2, 3)
	j.settle()
	for _, i := range s.Perm(len(faults))[:tier.Size(5, 9)] {
		s.tell(fmt.Sprint(time.Now(), ": fault ", i), nil)
		from := len(j.moments) - 1
		faults[i]()
		j.work(1, 2, 3)
		j.settle()
		j.check(j.moments[from:])
	}
	j.check(j.moments)
}

// work writes on some members.
func (j *archiveJudge) work(ids ...uint64) {
	for range 2 + j.story.IntN(5) {
		id, size := ids[j.story.IntN(len(ids))], 3+j.story.IntN(1<<j.story.IntN(18))
		if j.story.IntN(tier.Size(100, 30)) == 0 {
			size = 5 << 20 // more than a piece
		}
		j.write(id, size)
		j.requireHonest(id)
		time.Sleep(time.Duration(j.story.IntN(2)*j.story.IntN(3000)) * time.Millisecond)
		if j.story.IntN(3) == 0 {
			j.remember(id)
		}
		j.requireHonest(id)
	}
}

// requireHonest takes a member that has applied the last write.
func (j *archiveJudge) requireHonest(id uint64) {
	canExtract := !j.store.has(fails) && !j.store.has(hangs) && !j.store.has(listsLate)
	if canExtract && !j.unnoticed && strings.HasPrefix(j.notice(id), upToDate) {
		j.requireBack(j.newest())
	}
}

// workUntilNoticed follows a change of the store. The cluster may also be idle.
func (j *archiveJudge) workUntilNoticed(limit time.Duration) {
	j.unnoticed = true
	if j.story.IntN(3) > 0 {
		j.work(1, 2, 3)
	}
	time.Sleep(limit)
	j.unnoticed = false
	j.onAll(j.requireHonest)
}

// settle waits until all members call the archive up to date. That must be true.
func (j *archiveJudge) settle() {
	time.Sleep(time.Second)
	began := time.Now()
	j.onAll(func(id uint64) {
		for notice := j.notice(id); notice != upToDate; notice = j.notice(id) {
			limit := 3 * time.Minute
			if j.blocksExpiry(notice) {
				limit += j.options.Keep
			}
			require.Less(j.t, time.Since(began), limit, notice)
			time.Sleep(time.Second)
		}
	})
	j.requireBack(j.newest())
}

// blocksExpiry reports whether a notice says that old objects stay because of a base that the judge has made
// unreadable. That is true until the next base is older than Options.Keep.
func (j *archiveJudge) blocksExpiry(notice string) bool {
	if !strings.HasPrefix(notice, upToDate) || !strings.Contains(notice, "cannot delete expired") {
		return false
	}
	for name := range j.store.unreadable.Range {
		if strings.Contains(notice, name.(string)) {
			return true
		}
	}
	return false
}

func (j *archiveJudge) check(moments []moment) {
	for _, m := range moments {
		got, err := extract(j.t, j.store, m.at)
		switch {
		case err != nil:
			isExcused := m.at.Before(j.excusedUntil) || time.Since(m.at) > j.options.Keep
			require.True(j.t, isExcused || j.hadWrongClock && isOfClocks(err), "%v: %v", m.at, err)
		default:
			require.Equal(j.t, m.state, got.state, "at %v, got %v", m.at, got.at)
			require.False(j.t, got.at.After(m.at))
			if again, err := extract(j.t, j.store, got.at); err == nil {
				require.Equal(j.t, got, again, "the returned time stands for that state")
			}
		}
	}
}

func isOfClocks(err error) bool { return strings.Contains(err.Error(), "clock") }

// pick returns a member, and the two others.
func (j *archiveJudge) pick() (uint64, []uint64) {
	id := 1 + j.story.Uint64N(3)
	return id, []uint64{id%3 + 1, (id+1)%3 + 1}
}

// excuse allows a hole up to the next base.
func (j *archiveJudge) excuse() {
	time.Sleep(5 * time.Second)
	j.settle()
	j.excusedUntil = time.Now()
}

func (j *archiveJudge) crash() {
	id, others := j.pick()
	j.work(id)
	j.cutPower(id, j.story.Rand)
	j.work(others...)
	j.start(id)
	j.archive(id)
}

func (j *archiveJudge) crashAll() {
	j.work(1, 2, 3)
	j.store.set(fails) // no last upload
	j.onAll(func(id uint64) { j.cutPower(id, j.story.Rand) })
	j.onAll(j.stopArchive)
	j.store.set(works)
	j.onAll(j.start)
	j.onAll(j.archive)
	j.excuse()
}

func (j *archiveJudge) cutOffOne() {
	id, others := j.pick()
	j.work(id)
	j.CutOff(id)
	j.work(others...)
	j.Heal()
}

func (j *archiveJudge) failStore() {
	j.store.set(1 + storeFault(j.story.IntN(int(storeFaults)-1)))
	j.work(1, 2, 3)
	j.crash()
	j.store.set(works)
}

func (j *archiveJudge) listLate() {
	j.store.set(listsLate)
	for range 3 {
		j.work(1, 2, 3)
	}
	j.store.set(works)
}

// setClock lets one member write and expire with a clock that is a year off.
func (j *archiveJudge) setClock() {
	id, others := j.pick()
	member := engine.ForArchive(j.db(id))
	j.hadWrongClock = true
	member.SetSkew(time.Duration(2*j.story.IntN(2)-1) * 365 * 24 * time.Hour)
	j.work(id)
	j.work(others...)
	time.Sleep(15 * time.Second)
	member.SetSkew(0)
}

func (j *archiveJudge) goBack() {
	j.story.tell("restore", j.restore(j.moments[j.story.IntN(len(j.moments))].at))
}

func (j *archiveJudge) loseObject() {
	names := j.store.names(j.story.oneOf("", ".base"))
	name := names[j.story.IntN(len(names))]
	j.story.tell("lost "+name, nil)
	j.store.spoil(name, []func([]byte) []byte{lose, flipBit}[j.story.IntN(2)])
	j.workUntilNoticed(j.options.Keep/4 + 10*time.Second)
	j.excuse()
}

func (j *archiveJudge) pause() {
	j.onAll(j.stopArchive)
	j.work(1, 2, 3)
	j.write(1, 3+j.story.IntN(2)<<21)
	time.Sleep(15 * time.Second)
	j.onAll(j.archive)
	j.excuse()
}

func (j *archiveJudge) rebuild() {
	j.onAll(j.Crash)
	j.onAll(j.stopArchive)
	j.found(j.t)
	j.requireBack(j.newest())
	require.NoError(j.t, j.restore(time.Time{}))
	j.settle()
}

func (j *archiveJudge) blockObject() {
	names := j.store.names(j.story.oneOf(".base", ""))
	name := names[len(names)-1]
	j.story.tell("unreadable "+name, nil)
	j.store.unreadable.Store(name, true)
	j.workUntilNoticed(j.options.Keep/4 + 10*time.Second)
	j.excuse()
}

func (j *archiveJudge) disorder() {
	j.store.set(listsUnordered)
	j.work(1, 2, 3)
	j.crash()
	j.work(1, 2, 3)
	j.store.set(works)
}

// secondCluster is a rehearsal of a rebuild, or a stranger.
func (j *archiveJudge) secondCluster() {
	other := j.second()
	if j.story.IntN(2) == 0 {
		require.NoError(j.t, other.restore(time.Time{}))
	}
	j.liveBeside(other)
}

func (j *archiveJudge) cloneCluster() {
	other := j.clone()
	other.onAll(other.archive)
	j.liveBeside(other)
	j.excusedUntil = time.Now() // the shared chain was removed
}

// liveBeside lets another cluster write to the store. No moment may give its state. In the end, an operator tidies up.
func (j *archiveJudge) liveBeside(other *archived) {
	from := len(j.moments)
	for range 3 {
		other.writeSlowly(1, 100)
		if j.story.IntN(2) == 0 {
			j.write(1, 100)
		}
		j.remember(1)
	}
	other.shutDown()
	j.workUntilNoticed(2 * noticeTime)
	for _, m := range j.moments[from:] {
		if got, err := extract(j.t, j.store, m.at); err == nil {
			require.Equal(j.t, m.state, got.state, m.at)
		}
	}
	require.Contains(j.t, j.offered("", time.Time{}), j.newest().state)
	for j.notice(1) != upToDate { // an earlier chain may have lost its successor
		j.removeRivals()
		time.Sleep(2 * noticeTime)
	}
}
