package repotests

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
)

// These tests check rules for the source code and the documents of this repository. A rule for code
// is a function that returns complaints about a file, so that TestSourceRules can test the rule
// itself.

const (
	root             = "../../.."
	modulePath       = "github.com/raft/raft"
	maxFileLines     = 600
	maxFunctionLines = 70
)

// forbiddenImports are packages that the core must not use. Most of them give access to a clock,
// disk, network, log or random source. An entry that ends in a slash includes all packages below
// it.
var forbiddenImports = []string{
	"net", "net/", "os", "os/", "log", "time", "math/rand", "crypto/rand", "hash/maphash", "syscall", "unsafe",
}

// randTypes are the types in math/rand/v2 that the core may use. It may also use their
// constructors. All other functions there use the random source of the process.
var randTypes = []string{"Rand", "Source", "PCG", "ChaCha8", "Zipf"}

type source struct {
	name string
	fset *token.FileSet
	file *ast.File
}

func parse(t *testing.T, name string, text any) source {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	require.NoError(t, err)
	return source{name: name, fset: fset, file: file}
}

// handWritten returns the files in dir that are neither tests nor generated.
func handWritten(t *testing.T, dir string) []source {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	var res []source
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		if s := parse(t, name, nil); !ast.IsGenerated(s.file) {
			res = append(res, s)
		}
	}
	return res
}

func (s source) complain(at token.Pos, format string, args ...any) string {
	return fmt.Sprintf("%v: %s", s.fset.Position(at), fmt.Sprintf(format, args...))
}

// packages calls go list with args, and returns the directories of the packages in this module.
func packages(t *testing.T, args ...string) (dirs []string) {
	t.Helper()
	ci.NeedGo(t)
	list, err := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...).Output()
	require.NoError(t, err)
	for path := range strings.Lines(string(list)) {
		if below, ours := strings.CutPrefix(strings.TrimSpace(path), modulePath); ours {
			dirs = append(dirs, "."+below)
		}
	}
	return dirs
}

func impurities(s source) (res []string) {
	for _, spec := range s.file.Imports {
		name := strings.Trim(spec.Path.Value, `"`)
		for _, bad := range forbiddenImports {
			if name == bad || (strings.HasSuffix(bad, "/") && strings.HasPrefix(name, bad)) {
				res = append(res, s.complain(spec.Pos(), "the core may not import %s", name))
			}
		}
		if name == "math/rand/v2" && spec.Name != nil {
			res = append(res, s.complain(spec.Pos(), "math/rand/v2 must be imported under its own name"))
		}
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if ok && types.ExprString(sel.X) == "rand" &&
			!strings.HasPrefix(sel.Sel.Name, "New") && !slices.Contains(randTypes, sel.Sel.Name) {
			res = append(res, s.complain(sel.Pos(), "rand.%s uses the global random source", sel.Sel.Name))
		}
		return true
	})
	return res
}

func oversizes(s source) []string {
	var res []string
	if n := s.fset.File(s.file.FileStart).LineCount(); n > maxFileLines {
		res = append(res, s.complain(s.file.FileStart, "%d lines, more than %d", n, maxFileLines))
	}
	for _, decl := range s.file.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		n := s.fset.Position(fn.End()).Line - s.fset.Position(fn.Pos()).Line + 1
		if n > maxFunctionLines {
			res = append(res, s.complain(fn.Pos(), "%s has %d lines, more than %d", fn.Name.Name, n, maxFunctionLines))
		}
	}
	return res
}

// selfExplaining are methods of well-known interfaces. They need no comment.
var selfExplaining = []string{"Error", "String", "Unwrap"}

func undocumented(s source) []string {
	var res []string
	report := func(id *ast.Ident) {
		if id.IsExported() {
			res = append(res, s.complain(id.Pos(), "%s has no doc comment", id.Name))
		}
	}
	for _, decl := range s.file.Decls {
		switch d := decl.(type) {
		case *ast.FuncDecl:
			if d.Doc == nil && receiverExported(d) && (d.Recv == nil || !slices.Contains(selfExplaining, d.Name.Name)) {
				report(d.Name)
			}
		case *ast.GenDecl:
			for _, spec := range d.Specs {
				undocumentedIn(spec, d.Doc != nil, report)
			}
		}
	}
	return res
}

func undocumentedIn(spec ast.Spec, groupDoc bool, report func(*ast.Ident)) {
	switch sp := spec.(type) {
	case *ast.TypeSpec:
		if sp.Doc == nil && !groupDoc {
			report(sp.Name)
		}
		if iface, ok := sp.Type.(*ast.InterfaceType); ok && sp.Name.IsExported() {
			for _, m := range iface.Methods.List {
				for _, name := range m.Names {
					if m.Doc == nil && m.Comment == nil {
						report(name)
					}
				}
			}
		}
	case *ast.ValueSpec:
		if sp.Doc != nil || sp.Comment != nil || groupDoc {
			return
		}
		for _, name := range sp.Names {
			report(name)
		}
	}
}

// receiverExported reports whether fn is a function, or a method of an exported type.
func receiverExported(fn *ast.FuncDecl) bool {
	return fn.Recv == nil || ast.IsExported(strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*"))
}

// assertRule applies a rule to all hand-written files in dirs.
func assertRule(t *testing.T, dirs []string, rule func(source) []string) {
	t.Helper()
	for _, dir := range dirs {
		for _, s := range handWritten(t, dir) {
			for _, complaint := range rule(s) {
				t.Error(complaint)
			}
		}
	}
}

func TestSourceOfCoreIsDeterministic(t *testing.T) {
	t.Chdir(root)
	dirs := packages(t, "-deps", ".")
	require.Subset(t, dirs, []string{".", "./raftpb", "./progress", "./internal/core/quorum", "./internal/core/confchange"})
	assertRule(t, dirs, impurities)
}

func TestSourceOfCoreAndReplicaNeedsOnlyProtobuf(t *testing.T) {
	t.Chdir(root)
	ci.NeedGo(t)
	list, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".", "./replica").Output()
	require.NoError(t, err)
	modules := slices.Compact(slices.Sorted(strings.FieldsSeq(string(list))))
	require.Equal(t, []string{modulePath, "google.golang.org/protobuf"}, modules)
}

func TestSourceSizes(t *testing.T) {
	t.Chdir(root)
	assertRule(t, packages(t, "-deps", "."), oversizes)
}

func TestSourceIsDocumented(t *testing.T) {
	t.Chdir(root)
	for _, dir := range packages(t, "./...") {
		sources := handWritten(t, dir)
		if len(sources) == 0 || sources[0].file.Name.Name == "main" {
			continue
		}
		assertRule(t, []string{dir}, undocumented)
		described := slices.ContainsFunc(sources, func(s source) bool { return s.file.Doc != nil })
		assert.True(t, described, "package %s has no comment", dir)
	}
}

func TestSourceRules(t *testing.T) {
	lines := func(n int) string { return strings.Repeat("\n", n) }
	for _, tt := range []struct {
		name string
		rule func(source) []string
		text string
		want []string
	}{
		{"a clock", impurities, `package p; import "time"`, []string{"x.go:1:19: the core may not import time"}},
		{"a package below net", impurities, `package p; import "net/http"`,
			[]string{"x.go:1:19: the core may not import net/http"}},
		{"the global logger", impurities, `package p; import "log"`, []string{"x.go:1:19: the core may not import log"}},
		{"the caller's logger", impurities, `package p; import "log/slog"`, nil},
		{"the global random source", impurities, `package p; import "math/rand/v2"; var x = rand.IntN(3)`,
			[]string{"x.go:1:43: rand.IntN uses the global random source"}},
		{"a renamed import of math/rand/v2", impurities, `package p; import r "math/rand/v2"; var x = r.Uint64`,
			[]string{"x.go:1:19: math/rand/v2 must be imported under its own name"}},
		{"a dot import of math/rand/v2", impurities, `package p; import . "math/rand/v2"`,
			[]string{"x.go:1:19: math/rand/v2 must be imported under its own name"}},
		{"a random source with its own seed", impurities,
			`package p; import "math/rand/v2"; var x *rand.Rand = rand.New(rand.NewPCG(1, 2))`, nil},

		{"a long file", oversizes, "package p" + lines(maxFileLines+1), []string{"x.go:1:1: 601 lines, more than 600"}},
		{"a file of the largest size", oversizes, "package p" + lines(maxFileLines), nil},
		{"a long method", oversizes, "package p; func (t T) F() {" + lines(maxFunctionLines) + "}",
			[]string{"x.go:1:12: F has 71 lines, more than 70"}},
		{"a function of the largest size", oversizes, "package p; func F() {" + lines(maxFunctionLines-1) + "}", nil},

		{"an undocumented function", undocumented, "package p; func F() {}", []string{"x.go:1:17: F has no doc comment"}},
		{"an undocumented method", undocumented, "package p; func (t *T[K]) F() {}",
			[]string{"x.go:1:27: F has no doc comment"}},
		{"an undocumented type", undocumented, "package p; type T int", []string{"x.go:1:17: T has no doc comment"}},
		{"undocumented values", undocumented, "package p; var A, b = 1, 2\nconst C = 1",
			[]string{"x.go:1:16: A has no doc comment", "x.go:2:7: C has no doc comment"}},
		{"an undocumented method of an interface", undocumented, "package p\n// T is.\ntype T interface { F() }",
			[]string{"x.go:3:20: F has no doc comment"}},
		{"documented values, one by one and as a group", undocumented,
			"package p\nconst (\n// A is.\nA = 1\nB = 2 // B is.\n)\n// These are.\nvar (\nC = 1\nD = 2\n)", nil},
		{"unexported and well-known methods", undocumented,
			"package p; func (t t) F() {}; func (t T) String() string { return \"\" }; func f() {}", nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			assert.Equal(t, tt.want, tt.rule(parse(t, "x.go", tt.text)))
		})
	}
}

// documents returns the names and texts of all Markdown files of the repository.
func documents(t *testing.T) map[string]string {
	t.Helper()
	docs := map[string]string{}
	require.NoError(t, filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name == ".git" || d.Name() == "testdata"):
			return fs.SkipDir
		case d.IsDir() || filepath.Ext(name) != ".md":
			return nil
		}
		text, err := os.ReadFile(name)
		docs[name] = string(text)
		return err
	}))
	require.Contains(t, docs, "README.md")
	return docs
}

type fence struct {
	language string
	lines    []string
}

// fences returns the fenced blocks of a document, and the document without them.
func fences(text string) (blocks []fence, rest string) {
	var prose strings.Builder
	inside := false
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		switch language, mark := strings.CutPrefix(line, "```"); {
		case mark && !inside:
			blocks = append(blocks, fence{language: language})
			inside = true
		case mark:
			inside = false
		case inside:
			last := &blocks[len(blocks)-1]
			last.lines = append(last.lines, line)
		default:
			prose.WriteString(line + "\n")
		}
	}
	return blocks, prose.String()
}

// function returns the lines of a function of a file, its comment included.
func function(t *testing.T, file, name string) []string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	s := parse(t, file, text)
	i := slices.IndexFunc(s.file.Decls, func(d ast.Decl) bool {
		fn, ok := d.(*ast.FuncDecl)
		return ok && fn.Name.Name == name
	})
	require.GreaterOrEqual(t, i, 0, "%s has no %s", file, name)
	fn := s.file.Decls[i].(*ast.FuncDecl)
	from, to := s.fset.Position(fn.Doc.Pos()).Offset, s.fset.Position(fn.End()).Offset
	return strings.Split(string(text[from:to]), "\n")
}

func TestDocsShowTestedPrograms(t *testing.T) {
	t.Chdir(root)
	program, err := os.ReadFile(filepath.Join("examples", "hello", "main.go"))
	require.NoError(t, err)
	for document, programs := range map[string][][]string{
		filepath.Join("docs", "program", "start.md"): {strings.Split(strings.TrimSuffix(string(program), "\n"), "\n")},
		filepath.Join("docs", "program", "testing.md"): {
			function(t, filepath.Join("examples", "counters", "simulation_test.go"), "TestCounters"),
			function(t, filepath.Join("examples", "counters", "cluster_test.go"), "TestCountersSurviveFaults"),
		},
		filepath.Join("docs", "program", "sql-commands.md"): {
			function(t, filepath.Join("raftsql", "changes_manual_test.go"), "invalidate"),
			function(t, filepath.Join("raftsql", "changes_manual_test.go"), "userName"),
			function(t, filepath.Join("raftsql", "changes_manual_test.go"), "nextEvent"),
		},
	} {
		blocks, _ := fences(documents(t)[document])
		for _, lines := range programs {
			assert.Contains(t, blocks, fence{"go", lines}, document)
		}
	}
}

func TestDocsReadmeShowsAProtocolCase(t *testing.T) {
	t.Chdir(root)
	blocks, _ := fences(documents(t)["README.md"])
	blocks = slices.DeleteFunc(blocks, func(b fence) bool { return b.language != "go" })
	require.Len(t, blocks, 3, ".ci/install runs these blocks by their numbers")
	cases, err := os.ReadFile(filepath.Join("protocoltests", "election_test.go"))
	require.NoError(t, err)
	assert.Contains(t, string(cases), blocks[2].lines[0])
}

var (
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	fileName = regexp.MustCompile("`([\\w./-]+\\.(?:go|proto|md|txt|mod|work))`")
)

// anchor returns the name that a heading has in links.
func anchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsLetter(r), unicode.IsDigit(r), r == '-', r == '_':
			return unicode.ToLower(r)
		case r == ' ':
			return '-'
		default:
			return -1
		}
	}, heading)
}

func anchors(text string) (names []string) {
	_, prose := fences(text)
	for _, m := range heading.FindAllStringSubmatch(prose, -1) {
		names = append(names, anchor(m[1]))
	}
	return names
}

// brokenLinks returns the relative links in a document that have no target.
func brokenLinks(name, text string, docs map[string]string) (broken []string) {
	_, prose := fences(text)
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
		u, err := url.Parse(m[1])
		if err != nil {
			broken = append(broken, m[1])
			continue
		}
		if u.Scheme != "" {
			continue
		}
		target := name
		if u.Path != "" {
			target = filepath.Join(filepath.Dir(name), filepath.FromSlash(u.Path))
		}
		if _, err := os.Stat(target); err != nil {
			broken = append(broken, m[1])
		} else if u.Fragment != "" && !slices.Contains(anchors(docs[target]), u.Fragment) {
			broken = append(broken, m[1])
		}
	}
	return broken
}

func TestDocsLinks(t *testing.T) {
	t.Chdir(root)
	docs := documents(t)
	for name, text := range docs {
		assert.Empty(t, brokenLinks(name, text, docs), name)
	}
	assert.Equal(t, []string{"gone.md", "README.md#gone", "#gone"}, brokenLinks("README.md",
		"[a](gone.md) [b](README.md#gone) [c](#gone) [d](https://example.com/gone) [e](docs) [f](README.md#here-or-there)",
		map[string]string{"README.md": "# Here, or there\n"}))
}

func TestDocsFileNames(t *testing.T) {
	t.Chdir(root)
	known := map[string]bool{}
	require.NoError(t, filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if d != nil && d.IsDir() && name == ".git" {
			return fs.SkipDir
		}
		known[filepath.ToSlash(name)], known[filepath.Base(name)] = true, true
		return err
	}))
	for name, text := range documents(t) {
		for _, m := range fileName.FindAllStringSubmatch(text, -1) {
			assert.True(t, known[m[1]], "%s names the file %s, which does not exist", name, m[1])
		}
	}
}
