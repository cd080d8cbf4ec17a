package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/released"
)

func TestReleaseFollowsTheLastOne(t *testing.T) {
	const remedy = "after a release, raise both numbers in release.go"
	assert.Equal(t, released.Last().Version, oldestRelease, remedy)
	assert.True(t, isOlder(oldestRelease, release), remedy)
}

func TestGreetingNamesItsRelease(t *testing.T) {
	for _, sent := range []any{Greeting{}, Answer{}} {
		var b bytes.Buffer
		require.NoError(t, WriteGreeting(&b, sent))
		assert.Contains(t, b.String(), `"Release":"`+release+`"`)
	}
}

func TestGreetingOfAnOldReleaseIsRefused(t *testing.T) {
	summed := func(fields string) string { return firstField + fields + endAfter([]byte(firstField+fields)) }
	for name, tt := range map[string]struct {
		sent, tooOld string
		current      bool
	}{
		"this release":      {sent: summed(`,"Release":"` + release + `","From":1`), current: true},
		"the last release":  {sent: summed(`,"Release":"` + oldestRelease + `","From":1`)},
		"0.14 names none":   {sent: summed(`,"From":1`)},
		"a later one":       {sent: summed(`,"Release":"0.100","From":1`), current: true},
		"a later major one": {sent: summed(`,"Release":"1.0","From":1`), current: true},
		"an older one":      {sent: summed(`,"Release":"0.9","From":1`), tooOld: "0.9"},
		"no checksum":       {sent: `{"From":1}`, tooOld: "0.7 or older"},
	} {
		var g Greeting
		err := ReadGreeting(bytes.NewReader(append(binary.LittleEndian.AppendUint32(nil, uint32(len(tt.sent))), tt.sent...)), &g)
		if tt.tooOld == "" {
			assert.NoError(t, err, name)
			assert.EqualValues(t, 1, g.From, name)
			assert.Equal(t, tt.current, g.Current, name)
			continue
		}
		refusal, _ := errors.AsType[*TooOldError](err)
		assert.Equal(t, &TooOldError{Release: tt.tooOld}, refusal, name)
	}
}
