//go:build slow

package codec

import (
	"encoding/json"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// checkUsual checks that a command has the stored text, and that the reader decodes that.
func checkUsual[C any](t *testing.T, c C, stored string) {
	t.Helper()
	assert.Equal(t, stored, string(must(encode(c))))
	arrived, ok := must(New[C]()).format.read([]byte(stored))
	assert.True(t, ok, stored)
	assert.Equal(t, c, arrived)
}

// The texts are those that logs already hold. Do not change them.
func TestUsualCommandsAreReadInOnePass(t *testing.T) {
	type oneOf struct {
		Put   *Put
		Clear *Clear
		*Paint
	}
	type tagged struct {
		ID   int64         `json:"id,string"`
		TTL  time.Duration `json:"ttl,omitempty"`
		At   time.Time     `json:"at,omitzero"`
		Done bool          `json:"done"`
		Any  any
	}
	checkUsual(t, -7, `-7`)
	checkUsual(t, &Put{"<é>\n", "\"😀\""}, `{"Key":"\u003cé\u003e\n","Value":"\"😀\""}`)
	checkUsual(t, []oneOf{{Put: &Put{Key: "k"}}, {Clear: &Clear{}}, {Paint: &Paint{}}}, `[{"Put":{"Key":"k"}},{"Clear":{}},{"Color":""}] `)
	checkUsual(t, tagged{ID: 5, TTL: 9, Done: true}, `{"id":"5","ttl":9,"done":true}`)
	checkUsual(t, tagged{At: time.Unix(1, 0).In(time.FixedZone("", 3600))}, `{"at":"1970-01-01T01:00:01+01:00"}`)
	checkUsual(t, of([][]byte{{0xff}, {}, nil}), `{"V":["/w==","",null]} `)
	checkUsual(t, of([3]float64{-0.25, 1e-9, 1e21}), `{"V":[-0.25,1e-9,1e+21]}`)
	checkUsual(t, map[string]map[int]bool{"b": {-1: true}, "a": {}}, `{"a":{},"b":{"-1":true}}`)
	checkUsual(t, of(json.RawMessage(`{ "a": "}" }`)), `{"V":{ "a": "}" }}`)
	checkUsual(t, []one[netip.Addr]{{}, {netip.IPv6Loopback()}}, "[{\"V\"\t:\"\"},{\"V\":\"::1\"}] ")
	checkUsual(t, anInvoice, `{"Number":"0b7d41c8-93fe-4a26-8c15-d07e6a3f59b2","Account":7310442,"Due":"2027-01-15T08:00:00.25Z",`+
		`"Lines":[{"Article":"chair-2041","Pieces":4,"Amount":89.9},{"Article":"table-0310","Pieces":12,"Amount":7.75}],`+
		`"Remark":"payable within two weeks"}`)
}

func TestUnusualTypesSkipTheReader(t *testing.T) {
	assert.Nil(t, must(New[grown[own[int]]]()).format.read)
	assert.NotNil(t, must(New[grown[*own[int]]]()).format.read)
}

func TestWriterDoesNotAllocate(t *testing.T) {
	c := grown[invoice]{Key: "é\n", Added: anInvoice}
	v, l := reflect.ValueOf(&c).Elem(), layoutOf(reflect.TypeOf(c))
	var w writer
	require.Zero(t, testing.AllocsPerRun(100, func() {
		w.out = w.out[:0]
		_ = w.value(v, l)
	}))
}

// keeper keeps the receiver and the argument of UnmarshalText.
type keeper struct {
	self *keeper
	text []byte
}

func (k keeper) MarshalText() ([]byte, error)     { return k.text, nil }
func (k *keeper) UnmarshalText(text []byte) error { k.self, k.text = k, text; return nil }

func TestCommandsShareNoMemory(t *testing.T) {
	kept := must(decode[one[keeper]]([]byte(`{"V":"a\n"}`)))
	must(decode[one[keeper]]([]byte(`{"V":"b\n"}`)))
	require.Equal(t, "a\n", string(kept.V.self.text))

	_, err := decode[Put]([]byte(`{"Key":"left over","Value":1}`))
	require.Error(t, err)
	require.Zero(t, must(decode[Put]([]byte(`{}`))))
}

// A state that keeps one string must not keep the memory of others.
func TestStringsShareNoMemory(t *testing.T) {
	data := must(encode(Put{Key: "a short key", Value: "a short value"}))
	var r reader
	var c Put
	v := reflect.ValueOf(&c).Elem()
	l := layoutOf(v.Type())
	require.EqualValues(t, 2, testing.AllocsPerRun(100, func() { r.command(data, v, l) }))
}
