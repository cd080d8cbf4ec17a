package unused

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"
)

// sample is a file in which each row that will be deleted has the word "gone".
type sample struct {
	t    testing.TB
	path string
	rand *rand.Rand
}

func (s *sample) with(f func(*sqlite3.Conn)) {
	c, err := sqlite3.Open(s.path)
	require.NoError(s.t, err)
	defer c.Close()
	require.NoError(s.t, c.Exec("PRAGMA synchronous = OFF"))
	f(c)
}

func (s *sample) exec(script string) {
	s.with(func(c *sqlite3.Conn) { require.NoError(s.t, c.Exec(script)) })
}

func newSample(t testing.TB, pragmas string, checksums bool) *sample {
	s := &sample{t: t, path: filepath.Join(t.TempDir(), "sample.db"), rand: rand.New(rand.NewPCG(1, 2))}
	s.exec(pragmas + `; CREATE TABLE a (v); CREATE INDEX byV ON a (v); CREATE TABLE b (v PRIMARY KEY) WITHOUT ROWID;
		CREATE TABLE tiny (v PRIMARY KEY) WITHOUT ROWID; INSERT INTO tiny VALUES (0), (1); CREATE VIEW w AS SELECT 1;
		CREATE TABLE ` + strings.Repeat("long", 2000) + ` AS SELECT 'kept' v; INSERT INTO a (rowid, v) VALUES (-1, 'kept')`)
	if checksums {
		s.with(func(c *sqlite3.Conn) { require.NoError(t, c.EnableChecksums("main")) })
	}
	return s
}

// churn adds rows of all sizes, and deletes some.
func (s *sample) churn(rows int) {
	script := "BEGIN; CREATE TABLE dropped (gone);"
	for range rows {
		word := []string{"kept", "gone"}[s.rand.IntN(2)]
		value := fmt.Sprintf("'%d' || replace(hex(zeroblob(%d)), '00', '%s')", s.rand.Uint32(), 1+s.rand.IntN(1<<s.rand.IntN(13)), word)
		script += fmt.Sprintf("INSERT INTO %s VALUES (%s);", []string{"a", "b", "dropped"}[s.rand.IntN(3)], value)
	}
	s.exec(script + "DELETE FROM a WHERE v LIKE '%gone'; DELETE FROM b WHERE v LIKE '%gone'; DROP TABLE dropped; COMMIT")
}

func (s *sample) rows() (all string) {
	s.with(func(c *sqlite3.Conn) {
		stmt, _, err := c.Prepare(`SELECT (SELECT group_concat(integrity_check) FROM pragma_integrity_check) ||
			(SELECT group_concat(v) FROM (SELECT v FROM a UNION ALL SELECT v FROM b UNION ALL SELECT sql FROM sqlite_schema))`)
		require.NoError(s.t, err)
		defer stmt.Close()
		require.True(s.t, stmt.Step(), stmt.Err())
		all = stmt.ColumnText(0)
	})
	require.Equal(s.t, "ok", all[:2])
	return all
}

func (s *sample) bytes() []byte {
	b, err := os.ReadFile(s.path)
	require.NoError(s.t, err)
	return b
}

func (s *sample) set(b []byte) { require.NoError(s.t, os.WriteFile(s.path, b, 0o600)) }

func survey(t testing.TB, b []byte) (*Map, error) {
	return Survey(t.Context(), bytes.NewReader(b), int64(len(b)))
}

// wipeSome changes b in place.
func wipeSome(t testing.TB, b []byte, from Cursor, pages int) Cursor {
	next, err := Walk(bytes.NewReader(b), int64(len(b)), from, func(at int64, wiped []byte) (bool, error) {
		copy(b[at:], wiped)
		pages--
		return pages >= 0, nil
	})
	require.NoError(t, err)
	return next
}

func TestWipeKeepsTheRowsAndNothingElse(t *testing.T) {
	for name, test := range map[string]struct {
		pragmas   string
		checksums bool
	}{
		"default":            {},
		"small pages":        {pragmas: "PRAGMA page_size = 512"},
		"large pages":        {pragmas: "PRAGMA page_size = 65536"},
		"incremental vacuum": {pragmas: "PRAGMA page_size = 1024; PRAGMA auto_vacuum = INCREMENTAL"},
		"full vacuum":        {pragmas: "PRAGMA auto_vacuum = FULL"},
		"checksums":          {checksums: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSample(t, test.pragmas, test.checksums)
			s.churn(600)
			s.churn(200)
			rows, file := s.rows(), s.bytes()
			require.True(t, bytes.Contains(file, []byte("gone")))
			m, err := survey(t, file)
			require.NoError(t, err)
			require.True(t, m.Dirty)
			var wiped bytes.Buffer
			require.NoError(t, m.Copy(&wiped))
			require.Zero(t, bytes.Count(wiped.Bytes(), []byte("gone")))
			s.set(wiped.Bytes())
			require.True(t, rows == s.rows())

			for at := (Cursor{}); !at.Done; {
				at = wipeSome(t, file, at, 7)
			}
			require.True(t, bytes.Equal(wiped.Bytes(), file), "a walk in steps gives the same")
			m, err = survey(t, file)
			require.NoError(t, err)
			require.False(t, m.Dirty)
		})
	}
}

func TestWalkGoesOnInLaterVersions(t *testing.T) {
	s := newSample(t, "PRAGMA page_size = 512", false)
	var at Cursor
	for range 30 {
		s.churn(20)
		rows, file := s.rows(), s.bytes()
		at = wipeSome(t, file, at, 150)
		s.set(file)
		require.True(t, rows == s.rows())
	}
}

func TestPageThatIsFreeAndUsedIsMalformed(t *testing.T) {
	s := newSample(t, "", false)
	s.churn(100)
	file := s.bytes()
	trunk := file[(be.Uint32(file[32:])-1)*4096:]
	be.PutUint32(trunk[8:], 2)
	_, err := survey(t, file)
	require.ErrorIs(t, err, ErrMalformed)
}

func TestCorruptFileCausesNoPanic(t *testing.T) {
	s := newSample(t, "PRAGMA page_size = 512", false)
	s.churn(30)
	good := s.bytes()
	for range 3000 {
		file := bytes.Clone(good)
		file[s.rand.IntN(len(file)/512)*512+s.rand.IntN(1<<s.rand.IntN(10))] = byte(s.rand.Uint32())
		if _, err := survey(t, file[:len(file)-s.rand.IntN(2)*s.rand.IntN(600)]); err != nil {
			require.ErrorIs(t, err, ErrMalformed)
		}
	}
}
