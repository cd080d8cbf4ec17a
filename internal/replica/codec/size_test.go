//go:build slow

package codec

import (
	"encoding/json"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/internal/testing/race"
)

// rawJSON, rawText and rawBinary encode themselves at no cost.
type (
	rawJSON   struct{ B []byte }
	rawText   struct{ B []byte }
	rawBinary struct{ B []byte }
)

func (r rawJSON) MarshalJSON() ([]byte, error)      { return r.B, nil }
func (r *rawJSON) UnmarshalJSON(b []byte) error     { r.B = slices.Clone(b); return nil }
func (r rawText) MarshalText() ([]byte, error)      { return r.B, nil }
func (r *rawText) UnmarshalText(b []byte) error     { r.B = slices.Clone(b); return nil }
func (r rawBinary) MarshalBinary() ([]byte, error)  { return r.B, nil }
func (r *rawBinary) UnmarshalBinary(b []byte) error { r.B = b; return nil }

// validated has only an Unmarshal method, so package json writes its fields, also those that are zero.
type validated struct {
	S     string
	Zero  int
	Raw   json.RawMessage `json:",omitempty"`
	Parts []validated     `json:",omitempty"`
	Cache string          `json:"-"`
}

func (v *validated) UnmarshalJSON(data []byte) error {
	type plain validated
	return json.Unmarshal(data, (*plain)(v))
}

// brief leaves its text out.
type brief struct{ text string }

func (brief) MarshalJSON() ([]byte, error) { return []byte("1"), nil }
func (*brief) UnmarshalJSON([]byte) error  { return nil }

// indented has an encoding that loses its white space.
type indented struct{ spaces int }

func (i indented) MarshalJSON() ([]byte, error) {
	return []byte(strings.Repeat(" ", i.spaces) + "1"), nil
}
func (*indented) UnmarshalJSON([]byte) error { return nil }
func (indented) Equal(indented) bool         { return true }

type unset string

func (unset) IsZero() bool     { return true }
func (unset) Equal(unset) bool { return true }

func (u unset) MarshalText() ([]byte, error) { return []byte(u), nil }

type pair struct{ L, R *pair }

type mapTree map[string]mapTree

// everyKind has a field for each way to be large, because each type of command compiles the codec again.
type everyKind struct {
	S         string
	Quoted    string `json:",string"`
	Bytes     []byte
	Ints      []int8
	Empty     []struct{}
	Strings   []string
	Map       map[int]int
	Names     map[string]int
	Tree      mapTree
	Pair      *pair
	Raw       json.RawMessage
	Number    json.Number
	Any       any
	JSON      []rawJSON
	Text      []rawText
	Validated *validated
	Excluded  string `json:"-"`
	Brief     *brief
	Indented  *indented
	Unset     unset `json:",omitzero"`
}

// doubled returns a value that holds 2^60 copies of leaf.
func doubled[T any](leaf T, both func(T) T) T {
	for range 60 {
		leaf = both(leaf)
	}
	return leaf
}

func quoted(s string) []byte { return []byte(`"` + s + `"`) }

// requireCheapRefusal counts all allocations, of which most are the garbage of a growing buffer.
func requireCheapRefusal[C any](t *testing.T, c C) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := encode(c)
	runtime.ReadMemStats(&after)
	require.ErrorAs(t, err, new(*TooLargeError))
	require.Regexp(t, `^the command has (at least )?\d+ bytes, more than the limit of 16777216$`, err.Error())
	t.Logf("allocated %d MiB", (after.TotalAlloc-before.TotalAlloc)>>20)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(10*MaxSize))
}

func TestOversizedJSONIsRefusedCheaply(t *testing.T) {
	race.Skip(t)
	huge, escaped := strings.Repeat("x", 12*MaxSize), strings.Repeat("<", MaxSize-100)
	for name, fill := range map[string]func(*everyKind){
		"string":             func(c *everyKind) { c.S = huge },
		"escapes":            func(c *everyKind) { c.S = escaped },
		"control characters": func(c *everyKind) { c.S = strings.Repeat("\x01", MaxSize-100) },
		"escapes of escapes": func(c *everyKind) { c.Quoted = strings.Repeat(`"`, MaxSize/3) },
		"bytes":              func(c *everyKind) { c.Bytes = []byte(huge) },
		"numbers":            func(c *everyKind) { c.Ints = make([]int8, 12*MaxSize) },
		"empty structs":      func(c *everyKind) { c.Empty = make([]struct{}, 1<<30) },
		"shared string":      func(c *everyKind) { c.Strings = slices.Repeat([]string{huge[:1<<20]}, 1<<20) },
		"key":                func(c *everyKind) { c.Names = map[string]int{huge: 1} },
		"raw":                func(c *everyKind) { c.Raw = quoted(huge) },
		"number":             func(c *everyKind) { c.Number = json.Number(strings.Repeat("1", len(huge))) },
		"own JSON":           func(c *everyKind) { c.JSON = []rawJSON{{quoted(strings.Repeat(" ", len(huge)))}} },
		"own JSON, escapes":  func(c *everyKind) { c.JSON = []rawJSON{{quoted(escaped)}} },
		"own text":           func(c *everyKind) { c.Text = []rawText{{[]byte(huge)}} },
		"string in any":      func(c *everyKind) { c.Any = map[string]any{"k": []any{escaped}} },
		"struct in any":      func(c *everyKind) { c.Any = &one[string]{huge} },
		"raw in any":         func(c *everyKind) { c.Any = one[json.RawMessage]{quoted(escaped)} },
		"only Unmarshal":     func(c *everyKind) { c.Validated = &validated{S: huge} },
		"zeros in any":       func(c *everyKind) { c.Any = slices.Repeat([]*everyKind{{}}, 1<<20) },
		"shared pointer":     func(c *everyKind) { c.Pair = doubled(nil, func(p *pair) *pair { return &pair{p, p} }) },
		"shared list in any": func(c *everyKind) { c.Any = doubled[any](huge[:50], func(v any) any { return []any{v, v} }) },
		"shared map": func(c *everyKind) {
			c.Tree = doubled(nil, func(m mapTree) mapTree { return mapTree{huge[:100]: m, huge[:101]: m} })
		},
		"many keys": func(c *everyKind) {
			c.Map = map[int]int{}
			for i := range 2_500_000 {
				c.Map[i] = i
			}
		},
		"wide map in itself": func(c *everyKind) {
			c.Tree = mapTree{}
			for i := range 10_000 {
				c.Tree[huge[:1000]+strconv.Itoa(i)] = c.Tree
			}
		},
		"many objects in own JSON": func(c *everyKind) {
			c.JSON = slices.Repeat([]rawJSON{{[]byte("[" + strings.Repeat(`{"a":[0]},`, 100_000) + "1]")}}, 1000)
		},
	} {
		t.Run(name, func(t *testing.T) {
			var c everyKind
			fill(&c)
			requireCheapRefusal(t, c)
		})
	}
}

func TestOversizedBytesAndMessagesAreRefusedCheaply(t *testing.T) {
	race.Skip(t)
	huge := make([]byte, 12*MaxSize)
	requireCheapRefusal(t, huge)
	requireCheapRefusal(t, rawBinary{huge})
	requireCheapRefusal(t, wrapperspb.Bytes(huge))

	// Values have a table that accepts them. Descriptors can have extensions, so they need the walk.
	requireCheapRefusal(t, doubled(structpb.NewNullValue(), func(v *structpb.Value) *structpb.Value {
		return structpb.NewListValue(&structpb.ListValue{Values: slices.Repeat([]*structpb.Value{v}, 50)})
	}))
	path := &descriptorpb.SourceCodeInfo_Location{Path: make([]int32, 1<<20)}
	requireCheapRefusal(t, &descriptorpb.SourceCodeInfo{Location: slices.Repeat([]*descriptorpb.SourceCodeInfo_Location{path}, 1<<20)})
	part := &descriptorpb.EnumDescriptorProto{ReservedName: make([]string, 1<<20)}
	requireCheapRefusal(t, &descriptorpb.DescriptorProto{EnumType: slices.Repeat([]*descriptorpb.EnumDescriptorProto{part}, 1<<20)})
}

// requireExactLimit checks a command whose encoding grows with each byte of padding.
func requireExactLimit[C any](t *testing.T, padded func(string) C) {
	t.Helper()
	const some = 4 << 20 // a length in protobuf has as many bytes as at the limit
	padding := strings.Repeat("x", MaxSize+1)
	most := some + MaxSize - len(must(encode(padded(padding[:some]))))
	data, err := encode(padded(padding[:most]))
	require.NoError(t, err)
	require.Equal(t, MaxSize, len(data))
	_, err = encode(padded(padding[:most+1]))
	require.ErrorAs(t, err, new(*TooLargeError))
}

func TestCommandMayHaveExactlyTheLimit(t *testing.T) {
	race.Skip(t)
	requireExactLimit(t, func(s string) []byte { return []byte(s) })
	requireExactLimit(t, func(s string) rawBinary { return rawBinary{[]byte(s)} })
	requireExactLimit(t, structpb.NewStringValue)
	for name, padded := range map[string]func(string) everyKind{
		"escapes":  func(s string) everyKind { return everyKind{S: s + "<\n"} },
		"bytes":    func(s string) everyKind { return everyKind{S: s, Bytes: []byte("four")} },
		"key":      func(s string) everyKind { return everyKind{Names: map[string]int{s: 1, "b": 0}} },
		"raw":      func(s string) everyKind { return everyKind{Raw: json.RawMessage(` [ "<` + s + `"] `)} },
		"any":      func(s string) everyKind { return everyKind{Any: []any{s, nil, 1.5}} },
		"own JSON": func(s string) everyKind { return everyKind{JSON: []rawJSON{{quoted(`\" \\` + s)}}} },
		"own text": func(s string) everyKind { return everyKind{Text: []rawText{{[]byte(s)}}} },
		"only Unmarshal": func(s string) everyKind {
			return everyKind{Validated: &validated{S: s, Raw: json.RawMessage("[ 1,   2 ]"), Parts: make([]validated, 9)}}
		},
	} {
		t.Run(name, func(t *testing.T) { requireExactLimit(t, padded) })
	}
}

func TestOnlyTheEncodingCounts(t *testing.T) {
	huge := strings.Repeat("<", MaxSize+1)
	data, err := encode(everyKind{
		Excluded: huge, Brief: &brief{huge}, Indented: &indented{len(huge)}, Unset: unset(huge),
		Validated: &validated{Cache: huge}, Raw: json.RawMessage(strings.Repeat(" ", len(huge)) + "1"),
	})
	require.NoError(t, err)
	require.Less(t, len(data), 100)
}

func TestDecodeHasNoLimit(t *testing.T) {
	huge := strings.Repeat("x", MaxSize+1)
	require.Equal(t, len(huge), len(must(decode[everyKind]([]byte(`{"S":"`+huge+`"}`))).S))

	many := &descriptorpb.SourceCodeInfo_Location{Path: make([]int32, 1<<20)}
	stored := &descriptorpb.SourceCodeInfo{Location: slices.Repeat([]*descriptorpb.SourceCodeInfo_Location{many}, 30)}
	_, err := decode[*descriptorpb.SourceCodeInfo](must(proto.Marshal(stored)))
	require.NoError(t, err)
}

// The sum of a request in raftsql, and the history files of rafttest, hold encoded commands.
func TestDraftLeavesNoTrace(t *testing.T) {
	large := map[string]any{}
	for i := range 20_000 {
		large[strconv.Itoa(i)] = []any{float64(i) / 7e9, "<", nil, true, map[string]any{"b": 0.0, "a": []any{}}}
	}
	var w writer
	require.Nil(t, w.command(reflect.ValueOf(large), layoutOf(reflect.TypeOf(large))))
	require.Equal(t, final, w.pass)
	require.True(t, string(must(json.Marshal(large))) == string(w.out))
}
