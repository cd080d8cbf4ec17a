package repotests

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSourceOfReplicaTestsIsMapped(t *testing.T) {
	t.Chdir(filepath.Join(root, "replica"))
	doc, err := os.ReadFile("doc_test.go")
	require.NoError(t, err)
	mapped := map[string]bool{"doc_test.go": true}
	for _, row := range regexp.MustCompile(`(?m)^//\t.*?  +(.*)$`).FindAllStringSubmatch(string(doc), -1) {
		for word := range strings.FieldsSeq(row[1]) {
			whole, _ := filepath.Glob(word + "_test.go")
			begun, _ := filepath.Glob(word + "_*_test.go")
			assert.NotZero(t, len(whole)+len(begun), "the map in replica/doc_test.go lists %s, which begins no file's name", word)
			for _, name := range append(whole, begun...) {
				mapped[name] = true
			}
		}
	}
	files, err := filepath.Glob("*_test.go")
	require.NoError(t, err)
	missing := slices.DeleteFunc(files, func(name string) bool { return mapped[name] })
	assert.Empty(t, missing, "add the first words of these names to the map in replica/doc_test.go")
}
