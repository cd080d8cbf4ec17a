package codec

import (
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"time"
)

// This file has the commands that several tests use.

// one is a command with a single field.
type one[T any] struct{ V T }

func of[T any](v T) one[T] { return one[T]{V: v} }

type (
	Put    struct{ Key, Value string }
	Delete struct{ Key string }
	Clear  struct{}
	Paint  struct{ Color string }
)

// invoice is a usual command of about 250 bytes.
type invoice struct {
	Number  string
	Account uint64
	Due     time.Time
	Lines   []line
	Remark  string
}

type line struct {
	Article string
	Pieces  int
	Amount  float64
}

var anInvoice = invoice{
	Number: "0b7d41c8-93fe-4a26-8c15-d07e6a3f59b2", Account: 7_310_442, Due: time.Unix(1_800_000_000, 25e7).UTC(),
	Lines: []line{{"chair-2041", 4, 89.9}, {"table-0310", 12, 7.75}}, Remark: "payable within two weeks",
}

type node struct{ Left, Right *node }

// chain returns a list of n nodes.
func chain(n int) (first *node) {
	for range n {
		first = &node{Left: first}
	}
	return first
}

func brackets(depth int) json.RawMessage {
	return json.RawMessage(strings.Repeat("[", depth) + strings.Repeat("]", depth))
}

// packed is a binary command that gob encodes.
type packed[T any] struct{ V T }

func pack[T any](v T) packed[T] { return packed[T]{V: v} }

func (p packed[T]) MarshalBinary() ([]byte, error) {
	var b bytes.Buffer
	err := gob.NewEncoder(&b).Encode(one[T](p))
	return b.Bytes(), err
}

func (p *packed[T]) UnmarshalBinary(data []byte) error {
	return gob.NewDecoder(bytes.NewReader(data)).Decode((*one[T])(p))
}

// lease is a binary command that stores the offset of one time, but not that of the other.
type lease struct{ From, until time.Time }

func (l lease) MarshalBinary() ([]byte, error) {
	return l.From.AppendBinary(binary.BigEndian.AppendUint64(nil, uint64(l.until.UnixNano())))
}

func (l *lease) UnmarshalBinary(data []byte) error {
	l.until = time.Unix(0, int64(binary.BigEndian.Uint64(data)))
	return l.From.UnmarshalBinary(data[8:])
}

// seconds is a time that is stored as a whole number.
type seconds time.Time

func (s seconds) MarshalJSON() ([]byte, error) { return json.Marshal(time.Time(s).Unix()) }

func (s *seconds) UnmarshalJSON(data []byte) error {
	n, err := strconv.ParseInt(string(data), 10, 64)
	*s = seconds(time.Unix(n, 0))
	return err
}

// pattern has a cache that is not stored.
type pattern struct {
	text  string
	words []string
}

func (p pattern) MarshalText() ([]byte, error) { return []byte(p.text), nil }

func (p *pattern) UnmarshalText(text []byte) error { p.text = string(text); return nil }

// price is stored with two decimals.
type price struct{ amount float64 }

func (p price) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "%.2f", p.amount), nil }

func (p *price) UnmarshalText(text []byte) (err error) {
	p.amount, err = strconv.ParseFloat(string(text), 64)
	return err
}

// word ignores case, and says so by its method Equal.
type word string

func (w word) MarshalText() ([]byte, error) { return []byte(strings.ToLower(string(w))), nil }
func (w word) Equal(other word) bool        { return strings.EqualFold(string(w), string(other)) }

// set is written in the random order of its map, and has a cache.
type set struct {
	items map[rune]bool
	hits  int
}

func (s set) MarshalText() (text []byte, _ error) {
	for r := range s.items {
		text = append(text, string(r)...)
	}
	return text, nil
}

func (s *set) UnmarshalText(text []byte) error {
	s.items = map[rune]bool{}
	for _, r := range string(text) {
		s.items[r] = true
	}
	return nil
}

// faulty is a binary command whose methods have the defect that it names.
type faulty struct {
	Defect, Forgotten string
	unread            string
}

func (f faulty) MarshalBinary() ([]byte, error) {
	if f.Defect == "marshal panics" {
		panic("as asked")
	}
	return []byte(f.Defect + "/" + f.unread), nil
}

func (f *faulty) UnmarshalBinary(data []byte) error {
	switch f.Defect, _, _ = strings.Cut(string(data), "/"); f.Defect {
	case "unmarshal panics":
		panic("as asked")
	case "unmarshal fails":
		return errors.New("as asked")
	}
	return nil
}

// ring is a binary command that points to itself.
type ring struct {
	At         time.Time
	Next, Prev *ring
}

func (r *ring) MarshalBinary() ([]byte, error) { return r.At.MarshalBinary() }

func (r *ring) UnmarshalBinary(data []byte) error {
	r.Next, r.Prev = r, r
	return r.At.UnmarshalBinary(data)
}

// labelled adds a name to its JSON that it does not read.
type labelled struct{ Key string }

func (l labelled) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]string{"Key": l.Key, "kind": "labelled"})
}

// own has its own methods for JSON, which encode V.
type own[T any] struct{ V T }

func (o own[T]) MarshalJSON() ([]byte, error)     { return json.Marshal(o.V) }
func (o *own[T]) UnmarshalJSON(data []byte) error { return json.Unmarshal(data, &o.V) }

// level has methods for text and for JSON, with different results.
type level uint8

func (l level) MarshalText() ([]byte, error) { return fmt.Append(nil, uint8(l)), nil }
func (l level) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"%x"`, uint8(l)), nil }

func (l *level) UnmarshalText(text []byte) error {
	_, err := fmt.Sscan(string(text), l)
	return err
}

func (l *level) UnmarshalJSON(data []byte) error {
	_, err := fmt.Sscanf(string(data), `"%x"`, l)
	return err
}

// verbatim keeps the JSON that it is decoded from.
type verbatim string

func (v *verbatim) UnmarshalJSON(data []byte) error { *v = verbatim(data); return nil }

// timePointer hides the methods of the time.
type timePointer *time.Time

// host has its own text, but embeds a method AppendText, which package json prefers with jsonV2.
type host struct{ netip.Addr }

func (h host) MarshalText() ([]byte, error) { return h.AppendText([]byte("ip:")) }

func (h *host) UnmarshalText(text []byte) error {
	return h.Addr.UnmarshalText(bytes.TrimPrefix(text, []byte("ip:")))
}

type (
	Left struct {
		Shared, Tie int8
		Winner      int `json:"Won"`
	}
	Right struct {
		Tie, Won int8
		Only     string
		*Paint
	}
)
