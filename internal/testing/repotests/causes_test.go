package repotests

import (
	"go/ast"
	"go/token"
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/replica/base"
)

var boldCode = regexp.MustCompile("\\*\\*`([^`]+)`\\*\\*")

func TestDocsExplainEachCauseOnce(t *testing.T) {
	t.Chdir(root)
	var explained []base.Cause
	for _, cell := range firstCell.FindAllString(documents(t)[filepath.Join("docs", "errors.md")], -1) {
		for _, code := range boldCode.FindAllStringSubmatch(cell, -1) {
			assert.Regexp(t, `^[a-z]+(-[a-z]+)*$`, code[1])
			explained = append(explained, base.Cause(code[1]))
		}
	}
	assert.ElementsMatch(t, base.Causes(), explained)
}

// readersOfStatuses are the files that may search the text of a status or a refusal, and why. Package oldtext gets its
// texts as parameters, so it needs no entry.
var readersOfStatuses = map[string]string{
	"replica/admin/concerns.go":                     "it leaves out sentences that repeat each other",
	"internal/replica/sim/machine/trials_advice.go": "it checks that the advice for people is right",
	"internal/replica/sim/machine/peers_heal.go":    "its operator follows that advice",
}

// statusTexts are the fields and methods that give a text for people.
var statusTexts = []string{
	"Advice", "Damage", "Explain", "Lags", "LastError", "MustStay", "Notice", "Obstacle", "Problem", "Refused", "Split",
	"Stopped", "Summary", "Trouble", "Unready", "Unusable", "Waiting", "WaitsFor", "Warnings",
}

var searchesList = regexp.MustCompile(`^slices\.(Contains|Index|DeleteFunc)`)

// searchesStatus reports whether a declaration searches such a text, or compares it with one that is not empty. It follows
// local variables, but no parameters.
func searchesStatus(decl ast.Decl) (found bool) {
	variables := map[string]bool{}
	var isText func(ast.Expr) bool
	isText = func(e ast.Expr) bool {
		switch e := e.(type) {
		case *ast.Ident:
			return variables[e.Name]
		case *ast.SelectorExpr:
			return slices.Contains(statusTexts, e.Sel.Name) && !slices.Contains([]string{"strings", "bytes", "advice"}, types.ExprString(e.X))
		case *ast.IndexExpr:
			return isText(e.X)
		case *ast.CallExpr:
			return isText(e.Fun) || types.ExprString(e.Fun) == "strings.Join" && isText(e.Args[0])
		}
		return false
	}
	isBlank := func(e ast.Expr) bool { return slices.Contains([]string{`""`, "nil", "0"}, types.ExprString(e)) }
	for n := range ast.Preorder(decl) {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if name, ok := n.Lhs[0].(*ast.Ident); ok && isText(n.Rhs[0]) {
				variables[name.Name] = true
			}
		case *ast.RangeStmt:
			if n.Value != nil && isText(n.X) {
				variables[types.ExprString(n.Value)] = true
			}
		case *ast.CallExpr:
			name := types.ExprString(n.Fun)
			found = found || (searches.MatchString(name) || searchesList.MatchString(name)) && len(n.Args) > 0 && isText(n.Args[0])
		case *ast.BinaryExpr:
			found = found || (n.Op == token.EQL || n.Op == token.NEQ) && isText(n.X) && !isBlank(n.Y)
		case *ast.SwitchStmt:
			found = found || isText(n.Tag)
		}
	}
	return found
}

func TestSourceSearchesNoTextOfAStatus(t *testing.T) {
	t.Chdir(root)
	var readers []string
	for _, tree := range []string{"replica", "internal/replica", "internal/cli", "cmd/raftctl", "raftsql", "raftfsm", "examples"} {
		require.NoError(t, filepath.WalkDir(tree, func(dir string, d fs.DirEntry, err error) error {
			if err != nil || !d.IsDir() {
				return err
			}
			if d.Name() == "testdata" {
				return fs.SkipDir
			}
			for _, s := range handWritten(t, dir) {
				if slices.ContainsFunc(s.file.Decls, searchesStatus) {
					readers = append(readers, filepath.ToSlash(s.name))
				}
			}
			return nil
		}))
	}
	assert.ElementsMatch(t, slices.Collect(maps.Keys(readersOfStatuses)), readers, "read the base.Cause beside the text")
}

func TestSearchesOfStatusesAreFound(t *testing.T) {
	for body, want := range map[string]bool{
		`strings.HasPrefix(m.Problem, "a")`:                   true,
		`for _, w := range s.Warnings { re.MatchString(w) }`:  true,
		`slices.ContainsFunc(s.Warnings, isFlaw)`:             true,
		`why := a.Refused; _ = why == otherDir`:               true,
		`strings.Contains(strings.Join(s.Warnings, ""), "a")`: true,
		`switch g.Stopped {}`:                                 true,
		`_ = g.Stopped != ""`:                                 false,
		`_ = g.StoppedCause == base.CauseClosed`:              false,
		`slices.Contains(s.WarningCauses, base.CauseFlawed)`:  false,
	} {
		assert.Equal(t, want, searchesStatus(parse(t, "x.go", "package p; func f() {"+body+"}").file.Decls[0]), body)
	}
}

// scriptSearches finds a script of the status page that looks for words, and a recipe that filters a status.
var scriptSearches = regexp.MustCompile(`(?m)^.*(` +
	`\.(test|exec|match|matchAll|search)\(.*\b(problem|warnings|advice|notice|summary|must_stay)\b|` +
	`\b(problem|warnings|advice|notice|summary|must_stay)\b.*\.((match|matchAll|search)\(|replace\(/|(includes|startsWith|endsWith)\(['"]\w)|` +
	`\.(problem|notice|summary|must_stay) *[!=]==? *['"]\w|` +
	`(raftctl +(status|ok-to|inspect)|/raft/(status|ready|health|ok-to-stop))[^|\n` + "`" + `]*\| *(grep|awk|sed)\b).*$`)

func TestScriptsSearchNoTextOfAStatus(t *testing.T) {
	t.Chdir(root)
	texts := maps.Clone(documents(t))
	scripts, err := filepath.Glob(filepath.Join("replica", "admin", "page", "*.js"))
	require.NoError(t, err)
	require.NotEmpty(t, scripts)
	for _, name := range scripts {
		text, err := os.ReadFile(name)
		require.NoError(t, err)
		texts[name] = string(text)
	}
	for name, text := range texts {
		assert.Empty(t, scriptSearches.FindAllString(text, -1), name)
	}
	for line, want := range map[string]bool{
		`/: it.*: /.test(problem)`:          true,
		`status.advice.at(-1)?.match(done)`: true,
		`m.problem.includes('corrupt')`:     true,
		`raftctl status | grep -q corrupt`:  true,
		`m.cause === 'corrupt'`:             false,
	} {
		assert.Equal(t, want, scriptSearches.MatchString(line), line)
	}
}
