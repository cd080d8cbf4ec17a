package repotests

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDocsTableOfContents(t *testing.T) {
	t.Chdir(root)
	docs, contents := documents(t), filepath.Join("docs", "README.md")
	listed := map[string]bool{contents: true}
	for _, m := range link.FindAllStringSubmatch(docs[contents], -1) {
		page, _, _ := strings.Cut(m[1], "#")
		listed[filepath.Join("docs", page)] = true
	}
	for name := range docs {
		assert.True(t, listed[name], "%s has no link to %s", contents, name)
	}
}

var mention = regexp.MustCompile(`([\w./-]*\w\.md)\b(?:#([\w-]+))?`)

// brokenMentions returns the pages and headings that a source file names, but that do not exist. A path starts at the
// root or at the file. A bare name may be that of any page.
func brokenMentions(file, text string, docs map[string]string) (broken []string) {
	for line := range strings.Lines(text) {
		// Tests make up file names, so only their comments and their paths into the manual count.
		madeUp := strings.HasSuffix(file, "_test.go") && !strings.Contains(line, "// ") && !strings.Contains(line, "docs/")
		if madeUp || !strings.Contains(line, ".md") {
			continue
		}
		for _, m := range mention.FindAllStringSubmatch(line, -1) {
			path := strings.TrimPrefix(m[1], "//"+modulePath+"/blob/main/")
			found := strings.HasPrefix(path, "//") // a URL of another project
			for page, content := range docs {
				if page == filepath.Clean(path) || page == filepath.Join(filepath.Dir(file), path) || filepath.Base(page) == path {
					found = found || m[2] == "" || slices.Contains(anchors(content), m[2])
				}
			}
			if !found {
				broken = append(broken, m[0])
			}
		}
	}
	return broken
}

func TestDocsMentionedInCode(t *testing.T) {
	t.Chdir(root)
	docs := documents(t)
	eachSource(t, func(name, text string) { assert.Empty(t, brokenMentions(name, text, docs), name) })
}

// eachSource visits the files that may name a page.
func eachSource(t *testing.T, visit func(name, text string)) {
	sources := []string{".go", ".proto", ".yml", ".service", ".json", ".html", ".js"}
	require.NoError(t, filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name == ".git" || d.Name() == "testdata"):
			return fs.SkipDir
		case d.IsDir() || !slices.Contains(sources, filepath.Ext(name)) || name == filepath.Join("internal", "testing", "repotests", "manual_test.go"):
			return nil
		}
		text, err := os.ReadFile(name)
		visit(name, string(text))
		return err
	}))
}

func TestDocsMentionRule(t *testing.T) {
	docs := map[string]string{filepath.Join("docs", "a.md"): "# Here\n"}
	for _, tt := range []struct {
		file, text string
		broken     int
	}{
		{"p/x.go", "// See docs/a.md, ../docs/a.md#here and a.md.", 0},
		{"p/x.go", "// See docs/b.md, old/a.md and docs/a.md#gone.", 3},
		{"p/x.go", `errors.New("see b.md")`, 1},
		{"x.yml", "https://" + modulePath + "/blob/main/docs/b.md", 1},
		{"x.yml", "https://example.com/b.md", 0},
		{"x_test.go", `create("b.md")`, 0},
		{"x_test.go", "// b.md\nread(`docs/b.md`)", 2},
	} {
		assert.Len(t, brokenMentions(tt.file, tt.text, docs), tt.broken, tt.text)
	}
}
