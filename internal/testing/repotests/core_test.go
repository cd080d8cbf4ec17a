package repotests

import (
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSourceOfCoreIsMapped(t *testing.T) {
	t.Chdir(root)
	doc, err := os.ReadFile("doc.go")
	require.NoError(t, err)
	mapped := []string{"doc.go"}
	for _, row := range regexp.MustCompile(`(?m)^//\t(\w+\.go) `).FindAllSubmatch(doc, -1) {
		mapped = append(mapped, string(row[1]))
	}
	var files []string
	for _, s := range handWritten(t, ".") {
		files = append(files, filepath.Base(s.name))
	}
	assert.ElementsMatch(t, files, mapped, "the map in doc.go must list each file once")
}

func TestSourceOfCoreShowsTheTestedLoop(t *testing.T) {
	t.Chdir(root)
	var loop []string
	for line := range strings.Lines(parse(t, "doc.go", nil).file.Doc.Text()) {
		if strings.HasPrefix(line, "\t") {
			loop = append(loop, line)
		}
	}
	require.NotEmpty(t, loop)
	assert.Contains(t, unindented(function(t, "example_test.go", "drive")), unindented(loop), "copy the loop of drive to doc.go")
}

func TestSourceOfCoreRecipesCopiesTheExample(t *testing.T) {
	t.Chdir(root)
	harness := filepath.Join("internal", "testing", "recipes", "core", "harness_test.go")
	assert.Equal(t, function(t, "example_status_test.go", "responding"), function(t, harness, "responding"))
}

// functionsOf returns the names of a file's functions. A method is listed both as "name" and as "Type.name".
func functionsOf(t *testing.T, file string) (names []string) {
	for _, decl := range parse(t, file, nil).file.Decls {
		fn, ok := decl.(*ast.FuncDecl)
		if !ok {
			continue
		}
		names = append(names, fn.Name.Name)
		if fn.Recv != nil {
			names = append(names, strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")+"."+fn.Name.Name)
		}
	}
	return names
}

func TestDocsPathOfAWriteNamesExistingFunctions(t *testing.T) {
	t.Chdir(root)
	page := documents(t)[filepath.Join("docs", "develop", "durable-writes.md")]
	places := regexp.MustCompile(`\(\[(\w+\.go)\]\(\.\./\.\./(\w+\.go)\): ([^)]+)\)`).FindAllStringSubmatch(page, -1)
	require.NotEmpty(t, places)
	require.Len(t, places, strings.Count(page, ".go]("), "write each place as ([FILE](LINK): `FUNCTION`, `FUNCTION`)")
	for _, place := range places {
		file, functions := place[2], strings.Split(strings.ReplaceAll(place[3], "`", ""), ", ")
		assert.Equal(t, file, place[1])
		assert.Subset(t, functionsOf(t, file), functions, file)
	}
}

func TestDocsArgueEachHook(t *testing.T) {
	t.Chdir(root)
	_, section, _ := strings.Cut(documents(t)[filepath.Join("docs", "develop", "proofs-replica.md")], "## The hooks of replica\n")
	section, _, _ = strings.Cut(section, "\n## ")
	functions := functionsOf(t, "hooks.go")
	require.Contains(t, functions, "nodeHooks.CommitKnown")
	for _, name := range functions {
		if hook, is := strings.CutPrefix(name, "nodeHooks."); is && ast.IsExported(hook) {
			assert.Contains(t, section, "`"+hook+"`", "each hook needs a safety argument")
		}
	}
}
