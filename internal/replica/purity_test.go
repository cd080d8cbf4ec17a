package replica

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const module = "github.com/raft/raft"

// parse returns the files of a package, without its tests.
func parse(t *testing.T, path string) (*token.FileSet, []*ast.File) {
	names, err := filepath.Glob(filepath.Join("..", "..", path, "*.go"))
	require.NoError(t, err)
	set, files := token.NewFileSet(), []*ast.File(nil)
	for _, name := range names {
		if !strings.HasSuffix(name, "_test.go") {
			f, err := parser.ParseFile(set, name, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			files = append(files, f)
		}
	}
	require.NotEmpty(t, files, path)
	return set, files
}

func importsOf(files []*ast.File) (paths []string) {
	for _, f := range files {
		for _, spec := range f.Imports {
			path, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
			paths = append(paths, path)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// pure lists the packages of the standard library that the engine and the wire may import. For some, it
// lists the only names that they may use.
var pure = map[string][]string{
	"bufio": nil, "bytes": nil, "cmp": nil, "crypto/sha256": nil, "encoding/binary": nil, "encoding/json": nil, "errors": nil,
	"hash/crc32": nil, "io": nil, "maps": nil, "math": nil, "slices": nil, "strings": nil, "sync/atomic": nil, "unsafe": nil,
	"fmt":          {"Appendln", "Errorf", "Sprintf", "Sscanf"},
	"log/slog":     {"Level", "LevelDebug", "LevelError", "LevelInfo", "LevelWarn", "Logger"},
	"context":      {"Background", "Canceled", "Context"},
	"math/rand/v2": {"Rand"},
	"sync":         {"Pool"},
	"time":         {"Duration", "Millisecond", "Second"},

	module + "/raftlog": {"Batch", "ErrDamaged", "ErrFull", "ErrMissing", "Group"},
}

func TestEngineUsesNoClockFileSocketOrGoroutine(t *testing.T) {
	for _, name := range []string{"engine", "admission", "belonging", "comparison", "health", "restore", "base", "membership", "wire"} {
		layer := "internal/replica/" + name
		set, files := parse(t, layer)
		limited := map[string][]string{}
		for _, path := range importsOf(files) {
			names, listed := pure[path]
			assert.True(t, listed || strings.Contains(path, "."), "%s imports %s", layer, path)
			limited[filepath.Base(strings.TrimSuffix(path, "/v2"))] = names
		}
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt, *ast.SelectStmt:
					t.Errorf("%v starts or waits for a goroutine", set.Position(n.Pos()))
				case *ast.UnaryExpr:
					assert.NotEqual(t, token.ARROW, n.Op, "%v waits for a channel", set.Position(n.Pos()))
				case *ast.SelectorExpr:
					if from, ok := n.X.(*ast.Ident); ok && limited[from.Name] != nil {
						assert.Contains(t, limited[from.Name], n.Sel.Name, "%v", set.Position(n.Pos()))
					}
				}
				return true
			})
		}
	}
}

// The simulation runs the kernel and the transport's decisions, and must be able to repeat a run.
func TestKernelUsesNoClockOrGoroutine(t *testing.T) {
	set, files := parse(t, "internal/replica/kernel")
	for _, name := range []string{"addresses", "causes", "contact", "contacts", "greetings", "outgoing"} {
		f, err := parser.ParseFile(set, "transport/"+name+".go", nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, f)
	}
	impure := regexp.MustCompile(`^(time\.(Now|Since|Until|After|Sleep|Tick|New)|net\.(Dial|Listen$|Lookup[^P])|rand\.)|\.(Go|AfterFunc)$`)
	for _, f := range files {
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.GoStmt, *ast.SelectStmt:
				t.Errorf("%v starts or waits for a goroutine", set.Position(n.Pos()))
			case *ast.UnaryExpr:
				assert.NotEqual(t, token.ARROW, n.Op, "%v waits for a channel", set.Position(n.Pos()))
			case *ast.SelectorExpr:
				if name := types.ExprString(n); name != "rand.Rand" {
					assert.NotRegexp(t, impure, name, "%v", set.Position(n.Pos()))
				}
			}
		}
	}
}

// A part of a group is a field whose type has the same name. Only files whose names begin with that name
// may assign to anything in the part.
func TestPartsOfAGroupOwnTheirFields(t *testing.T) {
	set, files := parse(t, "internal/replica/engine")
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	engine, _ := (&types.Config{Error: func(error) {}}).Check("engine", set, files, info) // imported types do not matter here
	parts := map[types.Type]string{}
	for _, owner := range []string{"Group", "node"} {
		for f := range engine.Scope().Lookup(owner).Type().Underlying().(*types.Struct).Fields() {
			if f.Type().String() == "engine."+f.Name() && !f.Embedded() {
				parts[f.Type()] = f.Name()
			}
		}
	}
	require.GreaterOrEqual(t, len(parts), 10)
	checked := 0
	check := func(target ast.Expr) {
		if part := partOf(target, info, parts); part != "" {
			at := set.Position(target.Pos())
			assert.True(t, strings.HasPrefix(filepath.Base(at.Filename), part), "%v changes the part %q", at, part)
			checked++
		}
	}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.AssignStmt:
				for _, target := range n.Lhs {
					check(target)
				}
			case *ast.IncDecStmt:
				check(n.X)
			}
			return true
		})
	}
	assert.Greater(t, checked, 100)
}

// Other types and plain functions may pass a Group on as a handle, but use none of its fields and methods.
func TestPartsDoNotSeeTheirGroup(t *testing.T) {
	allowed := []string{"*Group", "*Engine", "*world", "*groupStorage", "*snapshotTurns.next", "*node.target", "*node.may", ".NewGroup", ".mustBeStored"}
	set, files := parse(t, "internal/replica/engine")
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
	_, _ = (&types.Config{Error: func(error) {}}).Check("engine", set, files, info) // imported types do not matter here
	checked := 0
	for _, f := range files {
		var receiver, name string
		for n := range ast.Preorder(f) {
			switch n := n.(type) {
			case *ast.FuncDecl:
				receiver, name = "", n.Name.Name
				if n.Recv != nil {
					receiver = types.ExprString(n.Recv.List[0].Type)
				}
			case *ast.SelectorExpr:
				if of := info.TypeOf(n.X); of != nil && slices.Contains([]string{"engine.Group", "engine.world"}, strings.TrimPrefix(of.String(), "*")) {
					assert.True(t, slices.Contains(allowed, receiver) || slices.Contains(allowed, receiver+"."+name), "%v uses a Group", set.Position(n.Pos()))
					checked++
				}
			}
		}
	}
	assert.Greater(t, checked, 100)
}

// partOf returns the name of the part in which the target of an assignment lies, or "".
func partOf(target ast.Expr, info *types.Info, parts map[types.Type]string) string {
	var outer ast.Expr
	switch e := target.(type) {
	case *ast.SelectorExpr:
		outer = e.X
	case *ast.IndexExpr:
		outer = e.X
	case *ast.StarExpr:
		outer = e.X
	default:
		return ""
	}
	of := info.TypeOf(outer)
	if pointer, is := of.(*types.Pointer); is {
		of = pointer.Elem()
	}
	if part := cmp.Or(parts[info.TypeOf(target)], parts[of]); part != "" {
		return part
	}
	return partOf(outer, info, parts)
}
