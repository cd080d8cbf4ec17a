package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestProbationDoublesAndIsForgotten(t *testing.T) {
	var p probation
	relapse := func(now uint64) uint64 {
		p.observe(true, now)
		p.observe(true, now)
		p.observe(false, now)
		return p.until - now
	}
	for _, want := range []uint64{20, 40, 80, 160, 320, 640, 1280, 2560, 2560} {
		assert.Equal(t, want, relapse(p.until+forgetTicks-1))
	}
	assert.EqualValues(t, 20, relapse(p.until+forgetTicks))
}

func TestBrakeHoldsOnlyATroubleThatFollowsTheLeader(t *testing.T) {
	for name, tt := range map[string]struct {
		before      []uint64 // the leaders that have handed over
		theirs, own Signs
		pause       uint64
	}{
		"once":             {[]uint64{2}, SlowDisk, SlowDisk, 20},
		"again and again":  {[]uint64{2, 3, 1, 2}, SlowDisk, SlowDisk | Writing, 160},
		"stalled, or slow": {[]uint64{2, 3}, Stalled, SlowMachine, 40},
		"for a priority":   {[]uint64{2, 3}, SlowDisk, 0, 40},
		"one member":       {[]uint64{2, 2, 2}, SlowDisk, SlowDisk, 20},
		"a second attempt": {[]uint64{2, 1}, SlowDisk, SlowDisk, 0},
		"another trouble":  {[]uint64{2, 3}, SlowDisk, Stalled, 0},
		"a hanging disk":   {[]uint64{2, 3}, Hanging, Hanging, 0},
	} {
		var b brake
		for _, leader := range tt.before {
			b.relieved(leader, causeOf(tt.theirs), 100)
		}
		pause := uint64(0)
		for b.holds(1, causeOf(tt.own).when(tt.own != 0), 100+pause) {
			pause++
		}
		assert.Equal(t, tt.pause, pause, name)
		was := b.doublings
		b.relieved(b.by, causeOf(tt.theirs), b.until+stallTicks)
		assert.Equal(t, tt.theirs != Hanging, b.doublings > was, "%s: the same member has led again", name)
		b.relieved(4, causeOf(tt.theirs), b.until+jobTicks)
		assert.Zero(t, b.doublings, name)
	}
}

func TestUnusedBrakeNeedsNoMemoryJustAfterTheStart(t *testing.T) {
	s := State{notes: &notes{}}
	s.ReleaseMemory(1)
	assert.True(t, s.Calm())
}
