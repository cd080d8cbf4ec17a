package repotests

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// unindented joins lines so that one result contains another only as a run of whole lines.
func unindented(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString("\n" + strings.TrimSpace(line))
	}
	return text.String() + "\n"
}

// untestedBlocks returns the Go blocks of a page that are not excerpts. An excerpt is a run of lines,
// at any indentation, from a Go file that the page links and whose package has tests.
func untestedBlocks(t *testing.T, files fs.FS, page string) (untested []string) {
	text, err := fs.ReadFile(files, page)
	require.NoError(t, err)
	blocks, prose := fences(string(text))
	var sources []string
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
		target, _, _ := strings.Cut(m[1], "#")
		name := path.Join(path.Dir(page), target)
		tests, _ := fs.Glob(files, path.Join(path.Dir(name), "*_test.go"))
		if path.Ext(name) != ".go" || len(tests) == 0 {
			continue
		}
		code, err := fs.ReadFile(files, name)
		require.NoError(t, err, page)
		sources = append(sources, unindented(strings.Split(string(code), "\n")))
	}
	for _, block := range blocks {
		excerpt := unindented(block.lines)
		found := slices.ContainsFunc(sources, func(code string) bool { return strings.Contains(code, excerpt) })
		if block.language == "go" && !found {
			untested = append(untested, excerpt)
		}
	}
	return untested
}

func TestDocsOfCoreShowTestedCode(t *testing.T) {
	files := os.DirFS(root)
	pages, err := fs.Glob(files, "docs/core/*.md")
	require.NoError(t, err)
	require.NotEmpty(t, pages)
	pages = append(pages, "docs/grpc.md")
	for _, name := range []string{"calls", "changing", "groups", "leading", "state-machine"} {
		pages = append(pages, "docs/program/"+name+".md")
	}
	for _, page := range pages {
		untested := untestedBlocks(t, files, page)
		assert.Empty(t, untested, "%s: copy each Go block from a tested file that the page links", page)
	}
}

func TestDocsExcerptRule(t *testing.T) {
	code := &fstest.MapFile{Data: []byte("func f() {\n\tsave()\n\tsync()\n\tack()\n}\n")}
	files := fstest.MapFS{"tested/f.go": code, "tested/f_test.go": {}, "untested/f.go": code}
	for _, tt := range []struct {
		name, link, block string
		untested          int
	}{
		{"other indentation", "tested/f.go", "save()\n  sync()", 0},
		{"a missing line", "tested/f.go", "save()\nack()", 1},
		{"a part of a line", "tested/f.go", "f() {", 1},
		{"a link to another file", "tested/f_test.go", "save()", 1},
		{"a package without tests", "untested/f.go", "save()", 1},
	} {
		files["page"] = &fstest.MapFile{Data: []byte("[f](" + tt.link + ")\n```go\n" + tt.block + "\n```\n")}
		assert.Len(t, untestedBlocks(t, files, "page"), tt.untested, tt.name)
	}
}
