package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestLeaderBalanceSurplus(t *testing.T) {
	for _, tt := range []struct {
		name       string
		own, other Load
		want       uint64
	}{
		{"even", Load{Leads: 5}, Load{Leads: 5}, 0},
		{"one more cannot be shared", Load{Leads: 6}, Load{Leads: 5}, 0},
		{"two more", Load{Leads: 7}, Load{Leads: 5}, 1},
		{"many more", Load{Leads: 1000}, Load{Leads: 200}, 200},
		{"fewer", Load{Leads: 1}, Load{Leads: 5}, 0},
		{"a slow disk", Load{Leads: 3, Write: 50_000}, Load{Leads: 9, Write: 1000}, 3},
		{"slow disks on both", Load{Leads: 3, Write: 50_000}, Load{Leads: 9, Write: 40_000}, 0},
		{"the other disk is slow", Load{Leads: 9, Write: 1000}, Load{Leads: 0, Write: 50_000}, 0},
		{"a handover would take long", Load{Leads: 9, Write: 4_000_000}, Load{Write: 500_000}, 0},
		{"slower, but fast enough", Load{Leads: 3, Write: 5000}, Load{Leads: 3, Write: 100}, 0},
	} {
		assert.Equal(t, tt.want, (&Host{Load: tt.own}).Surplus(&Host{Load: tt.other}, 0), tt.name)
	}
	busy := Host{Load: Load{Leads: 9}}
	for _, other := range []Host{{Closing: true}, {silent: true}, {Priority: -1}, {probation: probation{pause: pause{until: 1}}}} {
		assert.Zero(t, busy.Surplus(&other, 0), "%+v", other)
	}
}

func TestSilenceBeforeTheFirstFrameIsNoOutage(t *testing.T) {
	for _, met := range []bool{false, true} {
		h := Host{met: met}
		for _, now := range []uint64{100, 130} {
			h.silent = true
			h.NoteOutage(true, now)
			h.Heard(now)
		}
		assert.Equal(t, met, h.flaps(130))
	}
}
