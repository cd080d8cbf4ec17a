package repotests

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/ci"
)

var (
	typeHead   = regexp.MustCompile(`^type (\w+)`)
	memberHead = regexp.MustCompile(`^\t(\w+(?:, \w+)*)`)
	methodHead = regexp.MustCompile(`^func \(\w+ \*?(\w+)[^)]*\) (\w+)`)
	selector   = regexp.MustCompile(`(?:\b([a-z]\w*)\.)?\b([A-Z]\w*)\.([A-Z]\w*)`)
)

// declare adds the types of formatted source, or of the output of go doc, to names. It also adds their
// fields and methods, as Type.Name.
func declare(names map[string]bool, text string) {
	inside := ""
	for line := range strings.Lines(text) {
		if m := typeHead.FindStringSubmatch(line); m != nil {
			names[m[1]] = true
			if strings.HasSuffix(line, "{\n") {
				inside = m[1]
			}
		} else if m := methodHead.FindStringSubmatch(line); m != nil {
			names[m[1]+"."+m[2]] = true
		} else if m := memberHead.FindStringSubmatch(line); m != nil && inside != "" {
			for name := range strings.SplitSeq(m[1], ", ") {
				names[inside+"."+name] = true
			}
		} else if line == "}\n" {
			inside = ""
		}
	}
}

// For an alias of an internal type, go doc finds neither fields nor methods.
func TestDocsNameOnlyWhatGoDocOfRafttestFinds(t *testing.T) {
	ci.NeedGo(t)
	t.Chdir(root)
	reference, err := exec.CommandContext(t.Context(), "go", "doc", "-all", "./rafttest").Output()
	require.NoError(t, err)
	found, elsewhere := map[string]bool{}, map[string]bool{}
	declare(found, string(reference))
	require.True(t, found["Schedule.Replay"] && found["Setup.Members"])
	eachSource(t, func(name, text string) {
		dir := filepath.Dir(name)
		if dir != "rafttest" && !slices.Contains(strings.Split(filepath.ToSlash(dir), "/"), "internal") {
			declare(elsewhere, text)
		}
	})

	docs := documents(t)
	delete(docs, "CHANGELOG.md") // it lists removed names
	docs["go doc rafttest"] = string(reference)
	for page, text := range docs {
		for _, m := range selector.FindAllStringSubmatch(text, -1) {
			pkg, typ, name := m[1], m[2], m[2]+"."+m[3]
			if pkg == "rafttest" || (pkg == "" && found[typ] && !elsewhere[name]) {
				assert.True(t, found[name], "%s names %s, but go doc does not find it in rafttest", page, name)
			}
		}
	}
}
