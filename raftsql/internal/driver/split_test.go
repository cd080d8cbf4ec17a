package driver

import (
	"cmp"
	"strings"
	"testing"

	"github.com/ncruces/go-sqlite3"
	"github.com/stretchr/testify/require"
)

// SQLite and split agree on where each statement ends, and on its parameters.
func FuzzSplit(f *testing.F) {
	for _, script := range []string{
		"", " ;; SELECT 1 -- ;\n; /* ; */ SELECT ';''', 1 \";\", 2 [;], 3 `;`; -- end", "\ufeffSELECT 1;SELECT 2 /* open",
		"create temp trigger g after insert on t begin select case 1 when 1 then 2 end; delete from t; /**/ end ; SELECT 1",
		"EXPLAIN CREATE TRIGGER g DELETE ON t BEGIN SELECT 1; END; CREATE TABLE trigger (a); END",
		"SELECT ?, ?5, :a, ?2, @a, :a, $1, ?1, ?6, '?', ?3x; SELECT #b, 1 a$b -- ?", "SELECT $a::b, $a(x;'y), :c",
		"create /**/ virtual table v USING m(:a, ?, (@b)); EXPLAIN CREATE VIRTUAL TABLE w USING m($1); SELECT ? virtual",
	} {
		f.Add(script)
	}
	c, err := sqlite3.Open(":memory:")
	require.NoError(f, err)
	defer c.Close()
	require.NoError(f, c.Exec("CREATE TABLE t (a)"))
	f.Fuzz(func(t *testing.T, script string) {
		all := split(script)
		if len(script) > 500 || strings.Contains(script, "\x00") || HasWord(script, "PRAGMA") {
			return
		}
		for {
			s, tail, err := c.Prepare(script)
			if err != nil {
				return
			} else if s == nil {
				require.Empty(t, all)
				return
			}
			require.NotEmpty(t, all)
			require.Len(t, all[0].parameters, s.BindCount())
			for i, name := range all[0].parameters {
				require.Equal(t, cmp.Or(s.BindName(i+1), "?"), cmp.Or(name, "?"))
			}
			require.NoError(t, s.Close())
			require.True(t, strings.HasSuffix(script, all[0].text+tail), "%q is not the first statement of %q", all[0].text, script)
			all, script = all[1:], tail
		}
	})
}
