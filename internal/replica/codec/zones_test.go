//go:build slow

package codec

import (
	"encoding/gob"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// setLocal changes the zone of the host for the rest of the test.
func setLocal(t *testing.T, zone *time.Location) {
	before := time.Local
	t.Cleanup(func() { time.Local = before })
	time.Local = zone
}

// timeOf encodes a command at once. The result decodes it, and returns the time that pick finds.
func timeOf[C any](c C, pick func(C) time.Time) func() time.Time {
	data := must(encode(c))
	return func() time.Time { return pick(must(must(New[C]()).Decode(data, false))) }
}

func TestDecodedTimeDoesNotDependOnHost(t *testing.T) {
	type embeds struct{ time.Time }
	type times = map[time.Time][1]time.Time
	gob.Register(time.Time{})
	for _, offset := range []int{0, 3600, -12600} {
		at := time.Unix(1e9, 0).In(time.FixedZone("sender", offset))
		kept := at.In(time.FixedZone("", offset))
		if offset == 0 {
			kept = at.UTC()
		}
		key := func(m times) time.Time { return slices.Collect(maps.Keys(m))[0] }
		for name, tt := range map[string]struct {
			read func() time.Time
			want time.Time
		}{
			"command":         {timeOf(at, func(c time.Time) time.Time { return c }), kept},
			"field":           {timeOf(of(at), func(c one[time.Time]) time.Time { return c.V }), kept},
			"pointer":         {timeOf([]*time.Time{&at}, func(c []*time.Time) time.Time { return *c[0] }), kept},
			"key":             {timeOf(times{at: {at}}, key), kept},
			"value":           {timeOf(times{at: {at}}, func(c times) time.Time { return c[key(c)][0] }), kept},
			"embedded":        {timeOf(of(embeds{at}), func(c one[embeds]) time.Time { return c.V.Time }), kept},
			"interface":       {timeOf(pack[any](at), func(c packed[any]) time.Time { return c.V.(time.Time) }), kept},
			"stored offset":   {timeOf(lease{at, at}, func(c lease) time.Time { return c.From }), kept},
			"implied offset":  {timeOf(lease{at, at}, func(c lease) time.Time { return c.until }), at.UTC()},
			"implied in JSON": {timeOf(seconds(at), func(c seconds) time.Time { return time.Time(c) }), at.UTC()},
		} {
			for _, host := range []int{0, 3600, 7200, -12600} {
				setLocal(t, time.FixedZone("host", host))
				got := tt.read()
				assert.Equal(t, tt.want.String(), got.String(), "%s, host at %d", name, host)
				assert.NotSame(t, time.Local, got.Location(), name)
			}
		}
	}
}

func TestTypesWithoutTimesAreNotWalked(t *testing.T) {
	assert.Equal(t, noTimes, must(New[map[string]one[any]]()).format.times)
	assert.Equal(t, noTimes, must(New[faulty]()).format.times)
}
