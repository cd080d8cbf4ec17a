package rafttest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// The comment of each alias in api.go must name all fields and methods of the type, because go doc
// does not list them for an alias.
func TestAliasesNameFieldsAndMethods(t *testing.T) {
	files := token.NewFileSet()
	parse := func(pattern string) (decls []ast.Decl) {
		names, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, name := range names {
			file, err := parser.ParseFile(files, name, nil, parser.ParseComments)
			require.NoError(t, err)
			decls = append(decls, file.Decls...)
		}
		return decls
	}
	for _, decl := range parse("api.go") {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.TYPE {
			continue
		}
		alias := group.Specs[0].(*ast.TypeSpec).Type.(*ast.SelectorExpr)
		for _, name := range membersOf(parse(filepath.Join("internal", alias.X.(*ast.Ident).Name, "*.go")), alias.Sel.Name) {
			if ast.IsExported(name) && name != "Error" {
				assert.Regexp(t, `\b`+name+`\b`, group.Doc.Text(), "the comment of %s", alias.Sel.Name)
			}
		}
	}
}

// A user needs these types to write a simulation, so their comments quote the fields with their meanings.
func TestAliasesQuoteTheirFields(t *testing.T) {
	read := func(pattern string) (source string) {
		names, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, name := range names {
			text, err := os.ReadFile(name)
			require.NoError(t, err)
			source += string(text)
		}
		return source
	}
	qualifier := regexp.MustCompile(`\b(?:coresim|marks)\.([A-Z])`)
	unexported := regexp.MustCompile(`\n\n\t// [a-z]`) // the comment of the first such field
	for typ, pkg := range map[string]string{"Setup": "coresim", "Workload": "coresim", "Model": "explore", "Budget": "explore"} {
		_, fields, found := strings.Cut(read(filepath.Join("internal", pkg, "*.go")), "type "+typ+" struct {")
		require.True(t, found, typ)
		fields, _, _ = strings.Cut(fields, "\n}")
		fields = unexported.Split(fields, 2)[0]
		quote := strings.ReplaceAll(qualifier.ReplaceAllString(fields, "$1"), "\n", "\n//")
		assert.True(t, strings.Contains(read("api.go"), quote+"\ntype "+typ+" ="), "the comment of %s in api.go must end with:%s", typ, quote)
	}
}

// The reference explains each action as the simulator's own source does.
func TestConstantsQuoteTheirComments(t *testing.T) {
	comments := func(name string) map[string]string {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		require.NoError(t, err)
		found := map[string]string{}
		for n := range ast.Preorder(file) {
			if spec, ok := n.(*ast.ValueSpec); ok {
				found[spec.Names[0].Name] = spec.Doc.Text()
			}
		}
		return found
	}
	assert.Subset(t, comments("internal/coresim/action.go"), comments("actions.go"))
}

// membersOf returns the names of the fields and methods of a type.
func membersOf(decls []ast.Decl, typ string) (names []string) {
	for _, decl := range decls {
		ast.Inspect(decl, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.TypeSpec:
				return n.Name.Name == typ
			case *ast.Field:
				for _, name := range n.Names {
					names = append(names, name.Name)
				}
				return false
			case *ast.FuncDecl:
				if n.Recv != nil && strings.TrimPrefix(types.ExprString(n.Recv.List[0].Type), "*") == typ {
					names = append(names, n.Name.Name)
				}
				return false
			}
			return true
		})
	}
	return names
}

// The simulator runs clusters with random faults, and checks the rules of the protocol. Among the tests of the
// core, this one would make go test compile all packages below rafttest and replica a second time.
func TestClusterWithRandomFaults(t *testing.T) {
	Check(t, Options{Duration: 2 * time.Second}, tier.Size(20, 100))
}
