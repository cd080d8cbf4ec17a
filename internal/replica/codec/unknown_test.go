//go:build slow

package codec

import (
	"cmp"
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/raftpb"
)

// receive returns the error of a member whose commands have the type Old.
func receive[Old, C any](c C) error {
	_, err := decode[Old](must(encode(c)))
	return err
}

// grown is a later version of Delete.
type grown[T any] struct {
	Key   string
	Added T
}

// added sends a command with a new field to a member that lacks the field.
func added[T any](v T) error { return receive[Delete](grown[T]{Key: `"\`, Added: v}) }

// renamed still accepts the former name of its field.
type renamed struct{ Name string }

func (r *renamed) UnmarshalJSON(data []byte) error {
	var both struct{ Name, Key string }
	err := json.Unmarshal(data, &both)
	r.Name = cmp.Or(both.Name, both.Key)
	return err
}

type kinds struct {
	*Delete
	*Paint
}

func TestUnusedFieldDoesNotStopOldMember(t *testing.T) {
	type excluded struct {
		N int `json:"-"`
	}
	type otherCase struct{ Key, KEY string }
	for name, err := range map[string]error{
		"number":           added(0),
		"pointer":          added[*Clear](nil),
		"slice":            added[[]int](nil),
		"struct":           added(Put{}),
		"array":            added([2]Put{}),
		"time":             added(time.Time{}),
		"any":              added[any](nil),
		"own encoding":     added(price{}),
		"inside a struct":  added(one[netip.Addr]{}),
		"excluded field":   added(excluded{1}),
		"embedded pointer": receive[Delete](kinds{Delete: &Delete{}}),
		"other case":       receive[Delete](otherCase{Key: "k"}),
		"in own methods":   receive[own[Delete]](own[grown[one[time.Time]]]{}),
		"former name":      receive[renamed](Delete{"k"}),
	} {
		assert.NoError(t, err, name)
	}
}

func TestUsedFieldStopsOldMember(t *testing.T) {
	type otherCase struct{ KEY string }
	type markedOtherCase struct{ KEY price }
	used := grown[int]{Added: 1}
	for name, tt := range map[string]struct {
		err  error
		want string
	}{
		"number":            {added(1), "command.Added is set, but this version of the application does not know"},
		"pointer to zero":   {added(new(0)), "command.Added"},
		"empty struct":      {added(&Clear{}), "command.Added"},
		"slice of zeros":    {added([]int{0}), "command.Added"},
		"zero in any":       {added[any](false), "command.Added"},
		"own encoding":      {added(price{1}), "command.Added"},
		"embedded pointer":  {receive[Delete](kinds{Paint: &Paint{}}), "command.Color"},
		"other case":        {receive[Delete](otherCase{"k"}), "command.KEY"},
		"unused other case": {receive[Delete](markedOtherCase{}), "command.KEY"},
		"deep":              {receive[map[int][]*Delete](map[int][]grown[int]{7: {{}, used}}), `command["7"][1].Added`},
		"longer array":      {receive[[1]int]([2]int{1, 2}), "more than the 1 elements"},
		"in own methods":    {receive[one[own[[]Delete]]](of(own[[]grown[int]]{[]grown[int]{used}})), "command.V[0].Added"},
		"message":           {receive[*wrapperspb.UInt64Value](&raftpb.Entry{Index: 1}), "field 3 of google.protobuf.UInt64Value"},
	} {
		assert.ErrorContains(t, tt.err, tt.want, name)
	}
}

func TestUnknownFieldInNestedMessage(t *testing.T) {
	inner := nested(1)
	inner.GetListValue().Values[0].ProtoReflect().SetUnknown([]byte{0x78, 1})
	m := &structpb.Struct{Fields: map[string]*structpb.Value{"k": inner}}
	const path = "command.fields[k].list_value.values[0].(field 15 of google.protobuf.Value)"

	_, err := encode(m)
	assert.ErrorContains(t, err, path+" is a protobuf field that this application does not know")
	data := must(proto.Marshal(m))
	_, err = decode[*structpb.Struct](data)
	assert.ErrorContains(t, err, path+" is set")
	_, err = must(New[*structpb.Struct]()).Decode(data, false)
	assert.NoError(t, err)
}

func TestLenientDecodeIgnoresUnknownFields(t *testing.T) {
	got, err := must(New[Delete]()).Decode([]byte(`{"key":"k","Dropped":1}`), false)
	require.NoError(t, err)
	assert.Equal(t, Delete{"k"}, got)
}

// derived writes a derived field while writesDerived is set. Decoding ignores that field.
type derived struct{ Key string }

var writesDerived bool

func (l derived) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Key    string
		Active bool `json:",omitempty"`
	}{l.Key, writesDerived})
}

func TestDerivedFieldStopsNoMember(t *testing.T) {
	for range 2 { // the second time, the sender knows which names have an effect
		writesDerived = true
		data := must(encode(derived{Key: `"a":`}))
		writesDerived = false
		got, err := decode[derived](data)
		require.NoError(t, err)
		assert.Equal(t, derived{Key: `"a":`}, got)
	}
}

// addedInOwn is like added, for a member whose type has its own methods. It returns the errors for a sender with
// such methods, and for one without.
func addedInOwn[T any](v T) [2]error {
	c := grown[T]{Key: "k", Added: v}
	return [2]error{receive[own[Delete]](own[grown[T]]{c}), receive[own[Delete]](c)}
}

func TestFieldThatOnlyLooksZeroStopsOldMember(t *testing.T) {
	for name, errs := range map[string][2]error{
		"[0]":               addedInOwn([]int{0}),
		"[false]":           addedInOwn([]bool{false}),
		`[""]`:              addedInOwn([]string{""}),
		"[null]":            addedInOwn([]*int{nil}),
		"[[]]":              addedInOwn([][]int{{}}),
		"zero times":        addedInOwn([]time.Time{{}}),
		"zero structs":      addedInOwn([]one[int]{{}}),
		"map":               addedInOwn(map[string]int{"disk": 0}),
		"nested maps":       addedInOwn(map[string]map[string]bool{"a": {"b": false}}),
		"list in a struct":  addedInOwn(of([]int{0})),
		"pointer to struct": addedInOwn(&one[int]{}),
		`"0"`:               addedInOwn("0"),
		`"false"`:           addedInOwn("false"),
		"raw":               addedInOwn(json.RawMessage("[ 0 ]")),
	} {
		for _, err := range errs {
			assert.ErrorContains(t, err, "command.Added is set", name)
		}
	}
	mixed := own[[]grown[one[[]int]]]{[]grown[one[[]int]]{{}, {Added: of([]int{0})}}}
	assert.ErrorContains(t, receive[own[[]Delete]](mixed), "Added is set", "used in one element only")
}

func TestZeroFieldInOwnMethodsStopsNoMember(t *testing.T) {
	type quoted struct {
		Key   string
		Added int `json:",string"`
	}
	for range 2 { // the second time, the sender knows which names have an effect
		for name, errs := range map[string][2]error{
			"number":          addedInOwn(0),
			"pointer to zero": addedInOwn(new(false)),
			"empty list":      addedInOwn([]int{}),
			"time":            addedInOwn(time.Time{}),
			"array":           addedInOwn([2]int{}),
			"struct":          addedInOwn(Put{}),
			"quoted number":   {receive[own[Delete]](own[quoted]{})},
		} {
			assert.Equal(t, [2]error{}, errs, name)
		}
		assert.Error(t, addedInOwn([2]int{1})[0])
		assert.Error(t, receive[own[Delete]](own[quoted]{quoted{Added: 1}}))
	}
}

// Commit 127d18f5 has written these commands for zero fields, and has applied them.
func TestStoredFieldsThatLookZeroStillReplay(t *testing.T) {
	for _, stored := range []string{`{"Key":"k","Added":[0,0]}`, `{"Key":"k","Added":{"V":0}}`, `{"Key":"k","Added":"0"}`} {
		_, err := decode[own[Delete]]([]byte(stored))
		assert.NoError(t, err, stored)
	}
}
