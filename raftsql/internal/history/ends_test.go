package history

import (
	"bytes"
	"context"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"sort"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// steady is a Store with the names that steady writes leave. As in S3, a request takes 30 ms, and lists 1,000 names.
type steady struct {
	Store
	objects, baseEvery int
	// expired counts the entries before the first piece, and entries those of each.
	expired, entries uint64
	onGet            func(name string)
}

func (s *steady) name(i int) string {
	place := func(i int) Place { return Place{Index: 10 + s.expired + uint64(i)*s.entries, Version: uint64(i)} }
	o := Object{Chain: Chain{Number: 1, Cluster: "a"}, Kind: Piece, From: place(i - 1), To: place(i)}
	switch {
	case i == 0:
		o = Object{Chain: o.Chain, Kind: Start}
	case i%s.baseEvery == 1:
		o.Kind = Base
		o.From = o.To
	}
	return o.Name()
}

func (s *steady) List(_ context.Context, after string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		first := sort.Search(s.objects, func(i int) bool { return s.name(i) > after })
		for i := first; ; i++ {
			if (i-first)%1000 == 0 {
				time.Sleep(30 * time.Millisecond)
			}
			if i == s.objects || !yield(s.name(i), nil) {
				return
			}
		}
	}
}

func (s *steady) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	s.onGet(name)
	return nil, ctx.Err()
}

func TestDownloadOfTheNewestStateBeginsSoon(t *testing.T) {
	tier.LongWithRace(t)
	for name, s := range map[string]*steady{
		"one page":       {objects: pageSize, baseEvery: 20_000, entries: 1},
		"small database": {objects: 600_000, baseEvery: 256, entries: 4},
		"large database": {objects: 600_000, baseEvery: 20_000, entries: 4},
		"busy for years": {objects: 600_000, baseEvery: 20_000, entries: 5000, expired: 1 << 39},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var first string
			s.onGet = func(name string) {
				first = name
				cancel()
			}
			began := time.Now()
			a, err := OpenFor(ctx, s, time.Time{})
			require.NoError(t, err)
			_, err = a.Extract(ctx, time.Time{}, filepath.Join(t.TempDir(), "newest.db"))
			require.ErrorIs(t, err, context.Canceled)
			t.Log(name, time.Since(began))
			require.Less(t, time.Since(began), 1500*time.Millisecond, name)
			require.Equal(t, s.name(1+(s.objects-2)/s.baseEvery*s.baseEvery), first, name)
			require.Equal(t, s.name(s.objects-1), a.Lines[0].last().Name(), name)
		})
	}
}

// The archive holds changes whose name continues the piece of a clone.
func TestCheckFollowsVersions(t *testing.T) {
	m, a := sample(t)
	o := a.Lines[0].last()
	records, err := o.Records(t.Context(), m)
	require.NoError(t, err)
	o.From.Version++
	require.NoError(t, o.Put(t.Context(), m, Header{}, io.NopCloser(bytes.NewReader(records[0].AppendTo(nil)))))
	a.Lines[0] = slices.Concat(a.Lines[0], Line{o})
	var found []*Flaw
	require.NoError(t, a.Check(t.Context(), func(f *Flaw) { found = append(found, f) }))
	require.Equal(t, []*Flaw{{Object: o, Cause: errUnrelated}}, found)
}
