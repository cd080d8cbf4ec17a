//go:build slow

package codec

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// These tests compare the reader and the writer with package json.

// leaves have the types from which randomType builds others.
var leaves = []any{
	"", "", "", false, int8(0), int32(0), time.Second, uint8(0), uint16(0), uint64(0), float32(0), 0.0, 0.0,
	[]byte{}, time.Time{}, time.Time{}, json.RawMessage{}, json.Number(""), netip.Addr{}, seconds{}, word(""), own[[]int]{},
	one[any]{}, node{}, Right{}, Clear{}, struct{ Left }{}, mixed{},
	level(0), verbatim(""), labelled{}, timePointer(nil), struct{ time.Time }{}, new(""), new(0), host{},
	own[Put]{}, own[json.RawMessage]{}, own[any]{},
}

// randomType returns a type for commands.
func randomType(r *rand.Rand, depth int) reflect.Type {
	if depth > 3 || r.IntN(5) <= depth {
		return pick(r, leaves...).Type()
	}
	switch r.IntN(8) {
	case 0:
		return reflect.PointerTo(randomType(r, depth+1))
	case 1:
		return reflect.SliceOf(randomType(r, depth+1))
	case 2:
		return reflect.ArrayOf(r.IntN(3), randomType(r, depth+1))
	case 3:
		return reflect.MapOf(pick[any](r, "", "", int8(0), uint64(0), netip.Addr{}, time.Time{}, level(0), word(""), verbatim(""), 0.0).Type(), randomType(r, depth+1))
	}
	fields := make([]reflect.StructField, 1+r.IntN(6))
	for i := range fields {
		name := pick(r, "", "", "", "", "", "", "f1", "F2", "é", "0", "[]", "<", "-")
		option := pick(r, "", "", ",omitempty", ",omitzero", ",string")
		if r.IntN(8) == 0 { // these mean something else with jsonV2
			name = pick(r, "", "", "", "€", "'F1'", "it's", "f_1")
			option = pick(r, "", ",inline", ",embed", ",unknown", ",case:strict", ",case:ignore", ",format:hex", ",string ")
		}
		tag := reflect.StructTag(fmt.Sprintf(`json:"%s%s"`, name, option))
		fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: randomType(r, depth+1), Tag: tag}
	}
	return reflect.StructOf(fields)
}

func layoutOf(t reflect.Type) *layout { return (&layouts{known: map[reflect.Type]*layout{}}).of(t) }

// randomText encodes a random value.
func randomText(r *rand.Rand, l *layout) (w writer, bad *fault) {
	v := reflect.New(l.typ).Elem()
	fill(r, v, -2)
	bad = w.value(v, l)
	return w, bad
}

var fragments = []string{
	"", " ", "\t", "\n", ",", ":", `"`, `\`, "[", "]", "{", "}", "null", "true", "-", "+", ".", "e", "0", "1", "f", "=", "\xff",
	"-0", "01", "1.", ".5", "1e", "1e2", "1E2", "1e39", "1e999", "128", "-129", "256", "9223372036854775808", "-9223372036854775808",
	"-9223372036854775809", "18446744073709551615", "18446744073709551616", "0.9007199254740993", `\u0041`, `\u00g0`, `\ud83d\ude00`,
	`\ud800`, `\/`, `"F0":null,`, `"X":1,`, "\"X\"\t:0,", `"2020-01-01T00:00:00+00:00"`, `"2020-02-30T00:00:00Z"`,
}

// damage cuts a text off, repeats a part of it, or replaces one.
func damage(r *rand.Rand, text []byte) []byte {
	from := r.IntN(len(text))
	to := min(from+r.IntN(2), len(text))
	switch r.IntN(6) {
	case 0:
		return text[:from]
	case 1:
		return slices.Concat(text[:len(text)-1], []byte(","), text[1:])
	case 2, 3: // a whole name or value
		from = bytes.LastIndexAny(text[:from], ":,[{") + 1
		to = from + bytes.IndexAny(slices.Concat(text[from:], []byte(",")), ",]}")
	}
	return slices.Concat(text[:from], []byte(pick(r, fragments...).String()), text[to:])
}

// checkReader checks that the reader gives up, or has the result of a strict decodeInSteps.
func checkReader(t *testing.T, l *layout, text []byte) (read bool) {
	got := reflect.New(l.typ)
	var r reader
	data := slices.Clip(bytes.Clone(text))
	if !r.command(data, got.Elem(), l) {
		return false
	}
	require.Equal(t, text, data)
	clear(data) // the command must not refer to the buffers
	clear(r.unescaped[:cap(r.unescaped)])
	want, err := formatOf(l.typ).decodeInSteps(text, true)
	require.NoError(t, err, "%q as %v", text, l.typ)
	require.Equal(t, want, got.Interface(), "%q", text)
	wantText, _ := json.Marshal(want) // tells -0 from 0
	gotText, _ := json.Marshal(got.Interface())
	require.Equal(t, wantText, gotText, "%q", text)
	return true
}

// spelling hides one difference: with jsonV2, package json does not escape the replacement of invalid UTF-8.
func spelling(text []byte) string {
	if jsonV2 {
		text = bytes.ReplaceAll(text, []byte(`\ufffd`), []byte("\ufffd"))
	}
	return string(text)
}

// checkWriter checks that a value without fields has the text of json.Marshal, or that both refuse it.
func checkWriter(t *testing.T, value any) {
	var w writer
	l := layoutOf(reflect.TypeOf(value))
	bad := w.value(reflect.ValueOf(value), l)
	want, err := json.Marshal(value)
	require.Equal(t, err == nil, bad == nil, "%#v", value)
	if err == nil {
		require.Equal(t, spelling(want), spelling(w.out))
		require.True(t, w.zeros || !mayHideZeros(w.out), "%s", w.out)
		require.True(t, checkReader(t, l, w.out), "%s", w.out)
	}
}

func TestReaderAgreesWithJSON(t *testing.T) {
	setLocal(t, time.FixedZone("here", 3600))
	const types, values, damages = 500, 6, 20
	intact, damaged := map[bool]int{}, map[bool]int{}
	for seed := range uint64(types) {
		r := rand.New(rand.NewPCG(seed, 0))
		l := layoutOf(randomType(r, 0))
		for range values {
			w, bad := randomText(r, l)
			if bad != nil {
				continue
			}
			require.True(t, w.zeros || !mayHideZeros(w.out), "%s", w.out)
			intact[checkReader(t, l, w.out)]++
			for range damages {
				damaged[checkReader(t, l, damage(r, w.out))]++
			}
		}
	}
	require.Greater(t, intact[true], types*values/3, "the reader must take part")
	require.Greater(t, damaged[true], types*values/3, "the reader must take part")
}

func TestScalarsAgreeWithJSON(t *testing.T) {
	for _, value := range []any{"", false, int8(0), int64(0), uint8(0), uint64(0), float32(0), 0.0, []byte{}, time.Time{}} {
		l, r := layoutOf(reflect.TypeOf(value)), rand.New(rand.NewPCG(0, 0))
		for _, text := range fragments {
			checkReader(t, l, []byte(text))
			checkReader(t, l, []byte(`"`+text+`"`))
		}
		for range 500 {
			v := reflect.New(l.typ).Elem()
			fill(r, v, 0)
			checkWriter(t, v.Interface())
		}
	}
	for b := range 256 {
		for at := range 17 {
			text := []byte(`"seventeen letters"`)
			text[1+at] = byte(b)
			checkReader(t, layoutOf(reflect.TypeFor[string]()), text)
			checkWriter(t, string(text))
		}
	}
}

// FuzzBothWays reads a text as one of 256 types, and writes it and a number.
func FuzzBothWays(f *testing.F) {
	var all [256]*layout
	for i := range all {
		r := rand.New(rand.NewPCG(uint64(i), 1))
		all[i] = layoutOf(randomType(r, 0))
		w, _ := randomText(r, all[i])
		f.Add(uint8(i), w.out, r.Int64()>>r.IntN(64))
	}
	f.Fuzz(func(t *testing.T, typ uint8, text []byte, n int64) {
		checkReader(t, all[typ], text)
		checkWriter(t, map[string][]string{string(text): {string(text)}, "k": {"v"}})
		checkWriter(t, []float64{float64(n) / math.Pow10(int(typ%20)), math.Float64frombits(uint64(n))})
		checkWriter(t, time.Unix(n>>24, n%1e9).UTC())
		checkWriter(t, math.Float32frombits(uint32(n)))
	})
}
