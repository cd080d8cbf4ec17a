package history

import (
	"archive/zip"
	"bytes"
	"context"
	"io"
	"io/fs"
	"iter"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// memory is a Store for one writer. It always lists all names.
type memory map[string][]byte

func (m memory) Put(_ context.Context, name string, content io.Reader) (err error) {
	m[name], err = io.ReadAll(content)
	return err
}

func (m memory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(m[name])), nil
}

func (m memory) List(context.Context, string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for _, name := range slices.Sorted(maps.Keys(m)) {
			if !yield(name, nil) {
				return
			}
		}
	}
}

func (m memory) Delete(_ context.Context, name string) error {
	delete(m, name)
	return nil
}

func sample(t testing.TB) (memory, *Archive) {
	files, err := zip.OpenReader("../../testdata/archive1.zip")
	require.NoError(t, err)
	defer files.Close()
	m := memory{".DS_Store": nil}
	for _, f := range files.File {
		m[f.Name], err = fs.ReadFile(files, f.Name)
		require.NoError(t, err)
	}
	a, err := Open(t.Context(), m)
	require.NoError(t, err)
	return m, a
}

func TestSampleShowsItsChanges(t *testing.T) {
	_, a := sample(t)
	var rows []int
	require.NoError(t, a.Events(t.Context(), time.Unix(1, 0), time.Now(), func(e Event) { rows = append(rows, e.Rows["diary"]) }))
	require.Equal(t, []int{2, 1, 2, 1}, rows)
}

func TestSampleIsCheckedWhole(t *testing.T) {
	m, a := sample(t)
	all := slices.Concat(a.Lines...)
	for i, o := range all {
		right := m[o.Name()]
		for _, wrong := range [][]byte{right[:len(right)-1], m[all[(i+1)%len(all)].Name()], bytes.Replace(right, []byte("1"), []byte("2"), 1)} {
			m[o.Name()] = wrong
			var found []Object
			require.NoError(t, a.Check(t.Context(), func(f *Flaw) { found = append(found, f.Object) }))
			require.Equal(t, []Object{o}, found)
		}
		m[o.Name()] = right
	}
}

// The fuzzer replaces an object. With `wrap`, it gets a right checksum, so that the inner parsers see it.
func FuzzExtract(f *testing.F) {
	m, a := sample(f)
	line := a.Lines[0]
	for i, o := range line {
		_, err := o.Read(f.Context(), m, func(r io.Reader) error {
			body, err := io.ReadAll(r)
			f.Add(uint8(i), o.Name(), body, true)
			return err
		})
		require.NoError(f, err)
		f.Add(uint8(i), o.Name(), m[o.Name()], false)
	}
	f.Fuzz(func(t *testing.T, i uint8, name string, content []byte, wrap bool) {
		m, ctx, dir := maps.Clone(m), t.Context(), t.TempDir()
		delete(m, line[int(i)%len(line)].Name())
		m[name] = content
		if o, ours := Parse(name); ours && wrap {
			require.NoError(t, o.Put(ctx, m, Header{}, io.NopCloser(bytes.NewReader(content))))
		}
		a, err := Open(ctx, m)
		require.NoError(t, err)
		_, err = a.Extract(ctx, time.Unix(0, line[len(line)-1].Last), filepath.Join(dir, "moment.db"))
		left, _ := os.ReadDir(dir)
		require.Equal(t, err == nil, len(left) > 0)
		require.NoError(t, a.Events(ctx, time.Unix(1, 0), time.Now(), func(Event) {}))
		require.NoError(t, a.Check(ctx, func(*Flaw) {}))
	})
}

// The pieces have right checksums.
func TestMalformedPieceIsAFlaw(t *testing.T) {
	for name, tt := range map[string]struct {
		body func(first Record) []byte
		want string
	}{
		"a cut head":   {func(r Record) []byte { return r.AppendTo(nil)[:recordHead-1] }, "unexpected EOF"},
		"a cut record": {func(r Record) []byte { return r.AppendTo(nil)[:r.Size()-1] }, "unexpected EOF"},
		"a change of another version": {func(r Record) []byte {
			r.Part[0]++
			return r.AppendTo(nil)
		}, errUnrelated.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			m, a := sample(t)
			line := a.Lines[0]
			o := line[slices.IndexFunc(line, func(o Object) bool { return o.Kind == Piece && o.From.Version != o.To.Version })]
			records, err := o.Records(t.Context(), m)
			require.NoError(t, err)
			require.NoError(t, o.Put(t.Context(), m, Header{}, io.NopCloser(bytes.NewReader(tt.body(records[0])))))
			require.ErrorContains(t, o.Verify(t.Context(), m), tt.want)
			_, err = a.Extract(t.Context(), time.Unix(0, o.Last), filepath.Join(t.TempDir(), "moment.db"))
			require.ErrorContains(t, err, tt.want)
		})
	}
}

func TestPieceMustLeadToTheVersionInItsName(t *testing.T) {
	m, o := memory{}, Object{Kind: Piece, From: Place{Index: 1, Version: 1}, To: Place{Index: 2, Version: 2}}
	require.NoError(t, o.Put(t.Context(), m, Header{}, io.NopCloser(bytes.NewReader(nil))))
	require.ErrorContains(t, o.Verify(t.Context(), m), "does not lead to")
}

func TestOnlyExactNamesAreObjects(t *testing.T) {
	_, a := sample(t)
	right := a.Lines[0][0].Name()
	for _, name := range []string{right, "x" + right, right + ".tmp", strings.Replace(right, "/", "/0", 1)} {
		_, ours := Parse(name)
		require.Equal(t, name == right, ours, name)
	}
}
