package mutants

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// ErrText means that a text that a mutant should replace does not occur exactly once. The library
// has changed, so the mutant must change too.
var ErrText = errors.New("the text to be replaced does not occur exactly once")

// Apply returns the new text of each file that m changes.
func (m Mutant) Apply(root string) (map[string]string, error) {
	texts := map[string]string{}
	for _, r := range m.Replacements() {
		text, changed := texts[r.File]
		if !changed {
			content, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(r.File)))
			if err != nil {
				return nil, err
			}
			text = string(content)
		}
		if n := strings.Count(text, r.Old); n != 1 {
			return nil, fmt.Errorf("%w: %s holds it %d times: %q", ErrText, r.File, n, r.Old)
		}
		texts[r.File] = strings.Replace(text, r.Old, r.New, 1)
	}
	return texts, nil
}

// TestPackage returns the directory that declares m.Test, relative to root.
func (m Mutant) TestPackage(root string) (string, error) {
	packages := []string{path.Dir(m.File), "protocoltests"}
	if m.OfReplica() {
		packages = []string{path.Dir(m.File), "replica", "internal/replica/belonging"}
	}
	tree := os.DirFS(root)
	for _, pkg := range packages {
		names, err := fs.Glob(tree, path.Join(pkg, "*_test.go"))
		if err != nil {
			return "", err
		}
		for _, name := range names {
			text, err := fs.ReadFile(tree, name)
			if err != nil {
				return "", err
			}
			if strings.Contains(string(text), "func "+m.Test+"(") {
				return pkg, nil
			}
		}
	}
	return "", fmt.Errorf("mutants: %s: %s is in none of %q", m.Name, m.Test, packages)
}
