package repotests

import (
	"go/ast"
	"go/token"
	"go/types"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// majorVersion is the end of an import path that is not the package's name.
var majorVersion = regexp.MustCompile(`/v\d+$`)

// registrations returns the assignments to variables of other packages that the files of one package
// make when it is initialized: in init, in the initializer of a variable, or in a function that these call.
func registrations(files ...source) (res []string) {
	type code struct {
		source
		node ast.Node
	}
	var todo []code
	functions := map[string]code{}
	for _, s := range files {
		for _, decl := range s.file.Decls {
			switch d := decl.(type) {
			case *ast.GenDecl:
				if d.Tok == token.VAR {
					todo = append(todo, code{s, d})
				}
			case *ast.FuncDecl:
				if d.Recv == nil && d.Name.Name == "init" {
					todo = append(todo, code{s, d})
				} else if d.Recv == nil {
					functions[d.Name.Name] = code{s, d}
				}
			}
		}
	}
	for i := 0; i < len(todo); i++ {
		c := todo[i]
		local := map[string]bool{} // such a name may hide an import
		for n := range ast.Preorder(c.node) {
			switch n := n.(type) {
			case *ast.CallExpr:
				name := types.ExprString(n.Fun)
				if f, found := functions[name]; found {
					todo = append(todo, f)
					delete(functions, name)
				}
			case *ast.Field:
				for _, name := range n.Names {
					local[name.Name] = true
				}
			case *ast.AssignStmt:
				for _, left := range n.Lhs {
					if n.Tok == token.DEFINE {
						local[types.ExprString(left)] = true
					} else if name := qualifier(left); !local[name] && c.imports(name) {
						res = append(res, c.complain(left.Pos(), "%s is set during initialization", types.ExprString(left)))
					}
				}
			}
		}
	}
	return res
}

// qualifier returns the p of an expression such as p.V, p.V.Field or p.V[key], or "".
func qualifier(e ast.Expr) string {
	name, _, found := strings.Cut(strings.TrimLeft(types.ExprString(e), "(*"), ".")
	if !found {
		return ""
	}
	return name
}

// imports reports whether the file imports a package under this name.
func (s source) imports(name string) bool {
	return slices.ContainsFunc(s.file.Imports, func(spec *ast.ImportSpec) bool {
		if spec.Name != nil {
			return spec.Name.Name == name
		}
		return path.Base(majorVersion.ReplaceAllString(strings.Trim(spec.Path.Value, `"`), "")) == name
	})
}

// A package boundary is crossed by a typed call or field. The test covers all modules and systems.
func TestSourceHasNoRegistries(t *testing.T) {
	t.Chdir(root)
	require.NoError(t, filepath.WalkDir(".", func(dir string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || !d.IsDir():
			return err
		case d.Name() == ".git" || d.Name() == "testdata":
			return fs.SkipDir
		}
		for _, complaint := range registrations(handWritten(t, dir)...) {
			t.Error(complaint)
		}
		return nil
	}))
}

func TestSourceRuleFindsRegistries(t *testing.T) {
	const head = `package p; import ("m/hooks"; other "m/q"; "m/r/v2"); `
	for text, want := range map[string]string{
		`func init() { hooks.Of = of }`:                             "hooks.Of",
		`func init() { other.Table["a"] = 1 }`:                      `other.Table["a"]`,
		`func init() { _, r.Default.Open = 1, open }`:               "r.Default.Open",
		`var _ = func() int { hooks.Of = of; return 0 }()`:          "hooks.Of",
		`var _ = set(); func set() int { hooks.Of = of; return 0 }`: "hooks.Of",
		`func init() { own.Of = hooks.Of }`:                         "",
		`func init() { hooks := new(T); hooks.Of = of }`:            "",
		`func main() { hooks.Of = of }`:                             "",
	} {
		got := registrations(parse(t, "x.go", head+text))
		if want == "" {
			assert.Empty(t, got, text)
		} else if assert.Len(t, got, 1, text) {
			assert.Contains(t, got[0], ": "+want+" is set", text)
		}
	}
}
