// Package history reads and writes the objects of an archive. Package archive decides when.
//
// A chain is the history of one cluster. A base has its whole database at one place in the log, and a piece the changes
// between two places (object.go, format.go). All members have the same log, so the pieces of two uploaders may overlap.
// Names only help to plan (line.go): each change names the version before it, and extract.go checks that.
// choice.go finds the history of a moment, among chains (lives.go) and their branches (branches.go).
package history

import (
	"context"
	"fmt"
	"io"
	"iter"
	"strconv"
	"strings"
	"unique"
)

// Store is archive.Store.
type Store interface {
	// Put stores an object.
	Put(ctx context.Context, name string, content io.Reader) error
	// Get opens an object.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List yields the later names in order.
	List(ctx context.Context, after string) iter.Seq2[string, error]
	// Delete removes an object.
	Delete(ctx context.Context, name string) error
}

// Chain is a directory of the archive. A later one has a higher number.
type Chain struct {
	Number  uint64
	Cluster string
}

func (c Chain) String() string { return fmt.Sprintf("%06d-%s", c.Number, c.Cluster) }

// Kind is the end of a name.
type Kind string

const (
	// Base holds the database.
	Base Kind = "base"
	// Piece holds changes.
	Piece Kind = "piece"
	// Start holds nothing. It begins a chain, ends a hole, or shows that an idle cluster lives.
	Start Kind = "start"
)

// Place is an index of the log, and the id of the database's version there.
type Place struct{ Index, Version uint64 }

// Object is what a name says.
type Object struct {
	Chain Chain
	Kind  Kind
	// From is the predecessor. It equals To, except in a piece.
	From, To Place
	// First and Last are the times of its changes, in nanoseconds since 1970. No further one was committed before Until.
	// In a base, First is when it was taken. In a start, it is when that was first tried.
	First, Last, Until int64
	// Size is that of the database. Work is about the bytes that a reader must apply. In a start, it is the rank of its member.
	Size, Work int64
}

// prefix sorts before the objects that end at an index or later. It keeps directories small.
func (c Chain) prefix(index uint64) string {
	return fmt.Sprintf("%v/%010x/%03x/%016x", c, index>>24, index>>14&0x3ff, index)
}

// Name sorts by the chain, and then by To.
func (o Object) Name() string {
	return fmt.Sprintf("%s-%x-%x-%x-%x-%x-%x-%x-%x.%s", o.Chain.prefix(o.To.Index), o.To.Version, o.From.Index, o.From.Version,
		uint64(o.First), uint64(o.Last), uint64(o.Until), o.Size, o.Work, o.Kind)
}

// Parse returns the object with a name, unless that is of another file. It accepts only what Name returns.
func Parse(name string) (o Object, ours bool) {
	fields := strings.FieldsFunc(name, func(r rune) bool { return r == '-' || r == '/' || r == '.' })
	const (
		atChain   = 0
		atCluster = 1
		atNumbers = 4
		atKind    = 13
	)
	if len(fields) != atKind+1 {
		return o, false
	}
	var n [atKind - atNumbers]uint64
	for i := range n {
		n[i], _ = strconv.ParseUint(fields[atNumbers+i], 16, 64) // the comparison below finds any error
	}
	number, _ := strconv.ParseUint(fields[atChain], 10, 64)
	o = Object{
		Chain: Chain{Number: number, Cluster: unique.Make(fields[atCluster]).Value()},
		Kind:  Kind(unique.Make(fields[atKind]).Value()),
		To:    Place{Index: n[0], Version: n[1]},
		From:  Place{Index: n[2], Version: n[3]},
		First: int64(n[4]),
		Last:  int64(n[5]),
		Until: int64(n[6]),
		Size:  int64(n[7]),
		Work:  int64(n[8]),
	}
	return o, o.Name() == name
}

// Continues reports whether an object is a piece that leads on from a place.
func (o Object) Continues(p Place) bool {
	return o.Kind == Piece && o.To.Index > p.Index && (o.From.Index <= p.Index || o.From.Version == p.Version)
}
