package codec

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// oneReader decodes without the pool, which drops readers at random under the race detector.
func oneReader[C any](t *testing.T) func(data []byte) C {
	var r reader
	var c C
	v := reflect.ValueOf(&c).Elem()
	l := layoutOf(v.Type())
	return func(data []byte) C {
		v.SetZero()
		require.True(t, r.command(data, v, l))
		return c
	}
}

func TestShortStringsShareAllocations(t *testing.T) {
	const commands = 300
	read, data := oneReader[invoice](t), must(encode(anInvoice))
	allocations := testing.AllocsPerRun(1, func() {
		for range commands {
			read(data)
		}
	})
	assert.Less(t, allocations/commands, 2.5, "for a slice and four strings")
}

func TestLaterCommandsChangeNoString(t *testing.T) {
	read, r := oneReader[Put](t), rand.New(rand.NewPCG(0, 0))
	var want, got []Put
	for i := range 1000 {
		c := Put{Key: fmt.Sprintf("%0*d", r.IntN(60), i), Value: strings.Repeat("\n", r.IntN(60))}
		want = append(want, c)
		got = append(got, read(must(encode(c))))
	}
	assert.Equal(t, want, got)
}

func liveBytes() float64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func TestKeptKeyHoldsLittleMemory(t *testing.T) {
	const keys, noise = 5000, 4
	for _, tt := range []struct {
		length, oneIn int
		bytes         float64
	}{
		{length: 8, oneIn: 1, bytes: 8},
		{length: 16, oneIn: 1, bytes: 16},
		{length: 36, oneIn: 1, bytes: 40},
		{length: 8, oneIn: 6, bytes: 48},
		{length: 16, oneIn: 6, bytes: 64},
		{length: 48, oneIn: 6, bytes: 96},
		{length: 49, oneIn: 6, bytes: 64},
	} {
		read := oneReader[Put](t)
		data := must(encode(Put{Key: strings.Repeat("k", tt.length), Value: "a value that is dropped"}))
		kept := make([]string, keys)
		for i := range keys * tt.oneIn {
			kept[i/tt.oneIn] = read(data).Key
		}
		with := liveBytes()
		clear(kept)
		assert.InDelta(t, tt.bytes, (with-liveBytes())/keys, noise, "%+v", tt)
		runtime.KeepAlive(kept)
	}
}
