package repotests

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// commentWidth is the last column of a comment in the core. A tab counts as four columns.
const commentWidth = 100

// wideComments ignores comments that follow code, and lines that cannot be broken.
func wideComments(s source) (res []string) {
	text, err := os.ReadFile(s.name)
	if err != nil {
		return []string{err.Error()}
	}
	for line := range strings.Lines(string(text)) {
		words, isComment := strings.CutPrefix(strings.TrimSpace(line), "// ")
		width := utf8.RuneCountInString(strings.TrimRight(line, "\n")) + 3*strings.Count(line, "\t")
		if isComment && width > commentWidth && strings.Contains(words, " ") {
			res = append(res, s.name+": wrap this comment at 100 columns: "+words)
		}
	}
	return res
}

func TestSourceOfCoreHasOneCommentWidth(t *testing.T) {
	t.Chdir(root)
	assertRule(t, packages(t, "-deps", "."), wideComments)
}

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
