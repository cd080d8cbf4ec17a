//go:build slow

package codec

import (
	"encoding/json"
	"errors"
	"math"
	"math/big"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/raft/raft/raftpb"
)

func TestEncodeRefusesChangedCommands(t *testing.T) {
	type either struct {
		*Put
		*Delete
	}
	type shadow struct {
		Put
		Key int
	}
	type stamped struct {
		time.Time
		Key string
	}
	type private struct {
		time.Time
		key string
	}
	type wrapper struct {
		raftpb.Entry
		Key string
	}
	now := time.Now()
	for name, tt := range map[string]struct {
		err  error
		want string
	}{
		"ambiguous field":       {try(either{Put: &Put{"k", "v"}}), `command.Put.Key is "k", but would be decoded as ""`},
		"shadowed field":        {try(shadow{Put: Put{Key: "k"}}), "command.Put.Key"},
		"embedded empty struct": {try(struct{ *Clear }{&Clear{}}), "command.Clear is a *codec.Clear, but would be decoded as nil"},
		"embedded time":         {try(stamped{now, "k"}), "make it a named field"},
		"embedded time in JSON": {try(of([]stamped{{now, "k"}})), "command.V[0].Key"},
		"unexported sibling":    {try(private{now, "k"}), "command.key"},
		"embedded message":      {try(&wrapper{Key: "k"}), "command.Key"},
		"integer in any":        {try(of[any](1)), "is int(1), but would be decoded as float64(1): give the field a concrete type"},
		"struct in any":         {try(map[string]any{"k": Put{}}), `command["k"] is a codec.Put`},
		"invalid text":          {try(of("a\xff")), "use a []byte"},
		"late invalid byte":     {try(of(strings.Repeat("é", 50) + "\xffz")), `is "\xffz" from byte 100 on, but would be decoded as "` + "\ufffdz"},
		"invalid key":           {try(map[string]int{"\xff": 1}), `without the key "\xff"`},
		"pointer to nil":        {try(of(new([]int))), "would be decoded as nil"},
		"seconds in an offset":  {try(of(now.In(time.FixedZone("", 61)))), "command.V is 2"},
		"truncated time":        {try(of(seconds(time.Unix(5, 5)))), "command.V is 1970"},
		"rounded number":        {try(of(price{0.125})), "command.V.amount is float64(0.125)"},
		"field not written":     {try(faulty{Forgotten: "x"}), "command.Forgotten"},
		"field not read":        {try(faulty{unread: "x"}), "command.unread"},
		"nil message":           {try[*raftpb.Entry](nil), "command is nil"},
	} {
		assert.ErrorContains(t, tt.err, tt.want, name)
	}
}

func TestEncodeRefusesUndecodableCommands(t *testing.T) {
	loop := &node{}
	loop.Left, loop.Right = loop, loop
	inside := map[string]any{}
	inside["k"] = inside
	circle := nested(1)
	circle.GetListValue().Values[0] = circle
	for name, tt := range map[string]struct {
		err  error
		want string
	}{
		"deep raw JSON":         {try(of(brackets(10_000))), "exceeded max depth"},
		"nil raw JSON in a map": {try(map[string]json.RawMessage{"k": nil}), "would be decoded as the JSON text null"},
		"invalid raw JSON":      {try(of(json.RawMessage("{"))), "command.V cannot be encoded"},
		"long list":             {try(chain(10_001)), "exceeded max depth"},
		"huge number":           {try(of[any](json.Number("1e999"))), "no member could decode it"},
		"interface":             {try(of(errors.New("no"))), "no member could decode it"},
		"NaN in JSON":           {try(of(math.NaN())), "command.V cannot be encoded"},
		"cycle":                 {try(loop), "contains itself"},
		"cycle in any":          {try(inside), "contains itself"},
		"cycle of messages":     {try(circle), "contains itself"},
		"deep message":          {try(nested(5000)), "no member could decode it"},
		"text in a message":     {try(wrapperspb.String("\xff")), "invalid UTF-8"},
		"nil pointer":           {try[*faulty](nil), "panics"},
		"marshal panics":        {try(faulty{Defect: "marshal panics"}), "panics: as asked"},
		"unmarshal panics":      {try(faulty{Defect: "unmarshal panics"}), "panics: as asked"},
		"unmarshal fails":       {try(faulty{Defect: "unmarshal fails"}), "decode it after encoding: as asked"},
	} {
		if assert.ErrorContains(t, tt.err, tt.want, name) {
			assert.Less(t, len(tt.err.Error()), 400, name)
		}
	}
}

func TestEncodeAcceptsOrdinaryCommands(t *testing.T) {
	setLocal(t, time.FixedZone("here", 7200))
	type cached struct {
		Any   any
		Cache func() `json:"-"`
	}
	now := time.Now()
	circle := &ring{At: now}
	circle.Next, circle.Prev = circle, circle
	for name, err := range map[string]error{
		"time":                try(now),
		"times as keys":       try(map[time.Time]*time.Time{now: &now, now.Add(1): nil}),
		"embedded time alone": try(struct{ time.Time }{now}),
		"time without offset": try(lease{now, now}),
		"whole seconds":       try(of(seconds(now.Truncate(time.Second)))),
		"excluded field":      try(cached{Any: "text", Cache: func() {}}),
		"JSON values in any":  try(of[any](map[string]any{"k": []any{1.5, nil, true}})),
		"empty slice":         try(pack([]int{})),
		"empty map":           try(pack(map[int]int{})),
		"NaN":                 try(pack(math.NaN())),
		"big integer":         try(of(new(big.Int).Lsh(big.NewInt(1), 200))),
		"big fraction":        try(of([]*big.Rat{big.NewRat(4, 2), new(big.Rat)})),
		"big float":           try(of(big.NewFloat(1.5))),
		"short IP":            try(of(net.IP{10, 0, 0, 1})),
		"addresses as keys":   try(map[netip.Addr]netip.Prefix{netip.MustParseAddr("fe80::1%eth0"): {}}),
		"URL":                 try(must(url.Parse("https://me:secret@example.com/a b?c#d"))),
		"cache":               try(of(pattern{text: "a b", words: []string{"a", "b"}})),
		"cache and map":       try(of(set{items: map[rune]bool{'a': true, 'b': true, 'c': true}, hits: 3})),
		"method Equal":        try(of(word("Go"))),
		"added name":          try(labelled{"k"}),
		"number":              try(of(json.Number("1e999"))),
		"raw JSON in a type":  try(own[json.RawMessage]{json.RawMessage(`[ "<" ]`)}),
		"binary cycle":        try(circle),
		"long list":           try(chain(9000)),
		"deep message":        try(nested(2000)),
		"nil pointer":         try[*Put](nil),
	} {
		assert.NoError(t, err, name)
	}
}

func TestRawJSONKeepsItsText(t *testing.T) {
	for given, want := range map[string]string{
		`{ "a" : "<b>" }`: `{ "a" : "<b>" }`,
		" [1]\n":          "[1]",
		"null":            "null",
	} {
		assert.Equal(t, want, string(must(send(of(json.RawMessage(given)))).V))
	}
	assert.Nil(t, must(send(one[json.RawMessage]{})).V)
}

// isSafe reports whether Encode skips decoding the command.
func isSafe[C any](c C) bool {
	_, safe, err := must(New[C]()).format.marshal(0, c)
	return safe && err == nil
}

func TestSafeCommandsSkipTheCheck(t *testing.T) {
	for name, safe := range map[string]bool{
		"number":         isSafe(7),
		"text":           isSafe(Put{"é\ufffd", "\n"}),
		"containers":     isSafe(map[string][]*[2]float32{"k": {{1e-9, 2}, nil}}),
		"bytes":          isSafe(of([]byte{0xff})),
		"time":           isSafe(of(time.Now())),
		"raw JSON":       isSafe(of(brackets(10))),
		"short list":     isSafe(chain(10)),
		"unused any":     isSafe(one[any]{}),
		"embedded":       isSafe(struct{ *Put }{&Put{}}),
		"flat message":   isSafe(&raftpb.Entry{Index: 1}),
		"nested message": isSafe(nested(3)),
	} {
		assert.True(t, safe, name)
	}
}

func TestNewExplainsPointerReceiver(t *testing.T) {
	_, err := New[ring]()
	require.ErrorContains(t, err, "use *codec.ring as the type of the commands")
}
