package repotests

import (
	"go/ast"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// readersOfErrors are the files that may search the text of an error, and why. A test must provoke each such error.
var readersOfErrors = map[string]string{
	"internal/cli/remote/endpoint.go":      "crypto/tls does not export its alerts",
	"internal/replica/transport/causes.go": "likewise, and its callbacks return errors of any type",
	"raftsql/internal/driver/call.go":      "SQLite has no code for a missing module",
	"raftsql/internal/schema/check.go":     "SQLite has no code for a malformed schema",
	"raftsql/tools/s3/errors.go":           "the SDK has no type for missing credentials",
}

var (
	frozen   = []string{"raftexample", "rafthttp", "raftsql/internal/former"}
	searches = regexp.MustCompile(`^strings\.(Contains|Has|Index|LastIndex|EqualFold|CutPrefix|CutSuffix)|\.(Match|Find)\w*String\w*$`)
)

// searchesErrors reports whether a declaration searches the result of Error, or compares it with a literal.
func searchesErrors(decl ast.Decl) (found bool) {
	variables := map[string]bool{}
	isText := func(e ast.Expr) bool {
		if call, ok := e.(*ast.CallExpr); ok && len(call.Args) == 0 {
			method, ok := call.Fun.(*ast.SelectorExpr)
			return ok && method.Sel.Name == "Error"
		}
		name, ok := e.(*ast.Ident)
		return ok && variables[name.Name]
	}
	for n := range ast.Preorder(decl) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if isText(n.Rhs[0]) {
				variables[types.ExprString(n.Lhs[0])] = true
			}
		case *ast.CallExpr:
			found = found || slices.ContainsFunc(n.Args, isText) && searches.MatchString(types.ExprString(n.Fun))
		case *ast.BinaryExpr:
			literal, ok := n.Y.(*ast.BasicLit)
			found = found || ok && literal.Value != `""` && n.Op != token.ADD && isText(n.X)
		case *ast.SwitchStmt:
			found = found || isText(n.Tag)
		}
	}
	return found
}

func TestSourceSearchesNoTextOfAnError(t *testing.T) {
	t.Chdir(root)
	var readers []string
	require.NoError(t, filepath.WalkDir(".", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if dir == ".git" || d.Name() == "testdata" || slices.Contains(frozen, filepath.ToSlash(dir)) {
			return fs.SkipDir
		}
		for _, s := range handWritten(t, dir) {
			if slices.ContainsFunc(s.file.Decls, searchesErrors) {
				readers = append(readers, filepath.ToSlash(s.name))
			}
		}
		return nil
	}))
	assert.ElementsMatch(t, slices.Collect(maps.Keys(readersOfErrors)), readers, "give the cause a type, or a base.Cause")
}

func TestSearchesOfErrorsAreFound(t *testing.T) {
	for body, want := range map[string]bool{
		`strings.Contains(err.Error(), "a")`:        true,
		`text := err.Error(); re.MatchString(text)`: true,
		`_ = err.Error() == "a"`:                    true,
		`switch err.Error() {}`:                     true,
		`_ = err.Error() + "a"`:                     false,
		`_ = err.Error() != last`:                   false,
		`strings.Contains(name, "a")`:               false,
	} {
		assert.Equal(t, want, searchesErrors(parse(t, "x.go", "package p; func f() {"+body+"}").file.Decls[0]), body)
	}
}
