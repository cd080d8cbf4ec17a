package repotests

import (
	"go/ast"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	firstCell = regexp.MustCompile(`(?m)^\| [^|]*`)
	quotation = regexp.MustCompile("`([^`]+)`")
)

// Operators search docs/errors.md for the text that they see, so a reworded message must change there too.
func TestDocsQuoteExistingErrors(t *testing.T) {
	t.Chdir(root)
	cells := firstCell.FindAllString(documents(t)[filepath.Join("docs", "errors.md")], -1)
	quotes := quotation.FindAllStringSubmatch(strings.Join(cells, "\n"), -1)
	require.NotEmpty(t, quotes)
	messages := stringLiterals(t)
	for _, quote := range quotes {
		assert.True(t, strings.Contains(messages, quote[1]), "no string in the code contains %q", quote[1])
	}
}

// stringLiterals returns all strings outside tests and their helpers, with line feeds between them.
func stringLiterals(t *testing.T) string {
	var literals []string
	require.NoError(t, filepath.WalkDir(".", func(dir string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if dir == ".git" || d.Name() == "testdata" || d.Name() == "testing" {
			return fs.SkipDir
		}
		for _, s := range handWritten(t, dir) {
			for n := range ast.Preorder(s.file) {
				if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.STRING {
					text, err := strconv.Unquote(literal.Value)
					require.NoError(t, err)
					literals = append(literals, text)
				}
			}
		}
		return nil
	}))
	return strings.Join(literals, "\n")
}
