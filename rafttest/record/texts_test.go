package record

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
)

const pinnedTexts = "testdata/error-texts.txt"

// Digests include the texts of errors, so a reworded error ends the replay of old recordings.
func TestErrorTextsStayAsRecorded(t *testing.T) {
	file, err := os.ReadFile(pinnedTexts)
	require.NoError(t, err)
	pinned := strings.Split(strings.TrimSpace(string(file)), "\n")
	found := textsOfCalls(sourcesOfCore(t), kindNames[KindStart:])
	for _, text := range pinned {
		if !slices.Contains(found, text) {
			t.Errorf("the core has lost the text %s, which recordings may hash: restore it. "+
				"If the recorded errors stay the same, or rewordings covers them, delete it from %s", text, pinnedTexts)
		}
	}
	for _, text := range found {
		if !slices.Contains(pinned, text) {
			t.Errorf("the core has the new text %s: add it to %s. It must stay once it is released", text, pinnedTexts)
		}
	}
}

func sourcesOfCore(t *testing.T) (files []*ast.File) {
	for _, dir := range []string{".", "raftpb", "progress", "internal/confchange", "internal/quorum"} {
		names, err := filepath.Glob(filepath.Join("../..", dir, "*.go"))
		require.NoError(t, err)
		require.NotEmpty(t, names, dir)
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, ".pb.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			files = append(files, file)
		}
	}
	return files
}

var (
	// unrecordedTypes matches receivers whose errors a replay does not produce. A Node cannot be
	// recorded, and a recording holds the errors of a Storage as inputs.
	unrecordedTypes = regexp.MustCompile(`^\*?([nN]ode\w*|\w+Waiters?|MemoryStorage)$`)
	// unrecordedCalls matches functions that only log or panic. The text of a panic is not recorded.
	unrecordedCalls = regexp.MustCompile(`^panic$|\.logger\(\)|\.(logger|logOnce|logRoutine|campaignRefused)$`)
)

// textsOfCalls returns the quoted strings that these functions can reach, outside logging and panics.
// It follows names without their types, so it may find too many.
func textsOfCalls(files []*ast.File, functions []string) []string {
	declared := declarations(files)
	texts := map[string]bool{}
	pending := append([]string{"Error", "String"}, functions...) // package fmt calls these two
	visit := func(n ast.Node) bool {
		if text, ok := constantText(n); ok {
			texts[strconv.Quote(text)] = true
			return false
		}
		switch n := n.(type) {
		case *ast.CallExpr:
			return !unrecordedCalls.MatchString(types.ExprString(n.Fun))
		case *ast.Ident:
			pending = append(pending, n.Name)
		}
		return true
	}
	for i := 0; i < len(pending); i++ {
		for _, n := range declared[pending[i]] {
			ast.Inspect(n, visit)
		}
		delete(declared, pending[i])
	}
	delete(texts, `""`)
	return slices.Sorted(maps.Keys(texts))
}

// declarations returns the functions, methods, constants and variables of the files, by name.
func declarations(files []*ast.File) map[string][]ast.Node {
	declared := map[string][]ast.Node{}
	for _, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				if n.Recv == nil || !unrecordedTypes.MatchString(types.ExprString(n.Recv.List[0].Type)) {
					declared[n.Name.Name] = append(declared[n.Name.Name], n)
				}
				return false
			case *ast.ValueSpec:
				for _, name := range n.Names {
					declared[name.Name] = append(declared[name.Name], n)
				}
			}
			return true
		})
	}
	return declared
}

// constantText returns the value of a string literal, or of a sum of them.
func constantText(n ast.Node) (text string, ok bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil
	case *ast.BinaryExpr:
		left, leftOK := constantText(n.X)
		right, rightOK := constantText(n.Y)
		return left + right, leftOK && rightOK && n.Op == token.ADD
	}
	return "", false
}

func TestErrorTextsAreFound(t *testing.T) {
	for source, want := range map[string][]string{
		`func Step() { errors.New("a" + "b") }`:                                          {`"ab"`},
		`func Step() { r.check() }; func (r *raft) check() { _ = why }; const why = "a"`: {`"a"`},
		`func (e *E) Error() string { return "a" }`:                                      {`"a"`},
		`func Step() { panic("a"); r.logger().Info("b") }`:                               nil,
		`func (n *Node) Step() { errors.New("a") }; func Status() { _ = "b" }`:           nil,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "x.go", "package p; "+source, 0)
		require.NoError(t, err)
		assert.Equal(t, want, textsOfCalls([]*ast.File{file}, []string{"Step"}), source)
	}
}

func TestRewordingAcceptsOnlyTheSameError(t *testing.T) {
	const present = "raft: proposal dropped: this member is not a voter"
	require.EqualError(t, &raft.ProposalDroppedError{Reason: raft.DropNotMember}, present)
	for _, tt := range []struct {
		present, recorded string
		same              bool
	}{
		{present, "raft: proposal dropped: this member is not in the configuration", true},
		{present, "raft: proposal dropped: no leader is known", false},
		{"illegal: 2 is a voter and a learner", "illegal: member 2 is a voter and a learner at the same time", true},
		{"illegal: 2 is a voter and a learner", "illegal: member 3 is a voter and a learner at the same time", false},
	} {
		s := Step{Input: Input{Kind: KindStep}, Err: errors.New(tt.present)}
		assert.Equal(t, tt.same, s.hadDigest(uint64(digestOf(errors.New(tt.recorded)))), tt.recorded)
	}
}
