//go:build slow

package codec

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// mixed has a field for each form and each option of JSON.
type mixed struct {
	Text   string  `json:"<text>"`
	Quoted *string `json:",string"`
	Count  uint64  `json:"count,omitempty,string"`
	Small  float32
	Large  float64
	Flag   bool
	Bytes  []byte
	Pair   [2]int16
	List   []mixed `json:",omitempty"`
	ByName map[string]*[]bool
	ByID   map[int8]Put
	At     time.Time `json:",omitzero"`
	Any    any
	Number json.Number
	Own    own[[]int]
	Hiding *struct {
		Left
		*Right
		Shared string
	}
	*Delete
}

func pick[T any](r *rand.Rand, choices ...T) reflect.Value {
	return reflect.ValueOf(choices[r.IntN(len(choices))])
}

// fill sets some parts of v to random values.
func fill(r *rand.Rand, v reflect.Value, depth int) {
	if depth > 0 && r.IntN(2) == 0 || depth > 5 {
		return
	}
	switch t := v.Type(); {
	case t == timeType:
		v.Set(reflect.ValueOf(time.Unix(r.Int64N(1<<38), r.Int64N(1e9)).In(time.FixedZone("", r.IntN(9)*450))))
	case t == numberType:
		v.Set(pick[json.Number](r, "1", "-0.5", "1e999"))
	case t == rawType:
		v.SetBytes([]byte(pick(r, "null", "0", `"\"]"`, `{"a":[0],"b":{}}`, "[1,2.5]", `{"a": 1E2,"a":"<\ud800\/"}`, "\"\xff\u2028\"").String()))
	case t == reflect.TypeFor[netip.Addr]():
		v.Set(pick(r, netip.IPv6Loopback(), netip.IPv4Unspecified()))
	case t == reflect.TypeFor[seconds]():
		v.Set(reflect.ValueOf(seconds(time.Unix(r.Int64N(1<<32), 0).UTC())))
	case t.Kind() == reflect.String:
		v.SetString(pick(r, "a", "b", "null", `"\`, "<é\u2028>", "\x00\t:", "\ufffd", "}],", "\xc3",
			"0", `"0`, "[0 ]", "more than eight bytes\b\f\r\n/\x7f 日本語 😀").String())
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(int64(r.Uint64()) >> r.IntN(64))
	case v.CanUint():
		v.SetUint(r.Uint64() >> r.IntN(64))
	case v.CanFloat():
		v.SetFloat(pick(r, math.Copysign(0, -1), r.Float64()-0.5, float64(r.Int64()>>r.IntN(64))/math.Pow10(r.IntN(7)),
			r.Float64()*math.Pow10(r.IntN(70)-35)).Float())
	case t.Kind() == reflect.Interface:
		v.Set(pick[any](r, "", 1.5, false, []any{nil}, map[string]any{"k": "v"}, 1, []string{"a"}))
	case t.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		fill(r, v.Elem(), depth+1)
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range r.IntN(3) {
			key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			fill(r, key, depth+1)
			fill(r, value, depth+1)
			v.SetMapIndex(key, value)
		}
	case t.Kind() == reflect.Struct:
		for i := range t.NumField() {
			fill(r, v.Field(i), depth+1)
		}
	default:
		if t.Kind() == reflect.Slice {
			v.Set(reflect.MakeSlice(t, r.IntN(3), 2))
		}
		for i := range v.Len() {
			fill(r, v.Index(i), depth+1)
		}
	}
}

// difference is a judge that shares no code with compare.
func difference(a, b mixed) string {
	return cmp.Diff(a, b, cmpopts.EquateEmpty(), cmp.Comparer(func(a, b time.Time) bool {
		return a.Equal(b) && a.Format("-07:00:00") == b.Format("-07:00:00")
	}))
}

// checkAgainstJSON checks that Encode accepts each command that package json keeps, and that an
// accepted command arrives, also at a member that uses only package json of Go 1.26.
func checkAgainstJSON(t *testing.T, given mixed) (accepted bool) {
	data, err := encode(given)
	if err != nil {
		var plain mixed
		if text, failed := json.Marshal(&given); failed == nil && unmarshal(text, &plain) == nil {
			require.NotEmpty(t, difference(given, plain), "refused without need: %v", err)
		}
		return false
	}
	var plain mixed
	require.NoError(t, unmarshal(data, &plain), "%s", data)
	require.Empty(t, difference(given, plain), "%s", data)
	require.Empty(t, difference(given, must(decode[mixed](data))), "%s", data)
	return true
}

func TestAcceptedCommandsArrive(t *testing.T) {
	seeds := tier.Size(600, 3000)
	accepted := 0
	for seed := range uint64(seeds) {
		var given mixed
		fill(rand.New(rand.NewPCG(seed, 0)), reflect.ValueOf(&given).Elem(), 0)
		if checkAgainstJSON(t, given) {
			accepted++
		}
	}
	require.InDelta(t, seeds/2, accepted, float64(seeds/3), "the seeds must cover both outcomes")
}

// FuzzJSON uses a text as a stored command, and as a part of new commands.
func FuzzJSON(f *testing.F) {
	for _, text := range []string{`{"List":[{"Pair":[1,2,3]}],"Own":[1]}`, `{"\u0041ny" : {"a":"\\"}, "x"	:1}`, "1", "\xff"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if stored, err := decode[mixed](text); err == nil {
			checkAgainstJSON(t, stored)
		}
		_, _ = decode[own[mixed]](text)
		checkAgainstJSON(t, mixed{Text: string(text), Quoted: new(string(text)), Bytes: text})
		if arrived, err := send(of(json.RawMessage(text))); err == nil {
			require.Equal(t, parse(text), parse(arrived.V))
		}
	})
}
