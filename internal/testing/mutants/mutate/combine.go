package mutate

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/raft/raft/internal/testing/mutants"
)

// switchVariable is the environment variable that turns on one mutant of a combined program.
const switchVariable = "RAFTTEST_ACTIVE_MUTANT"

// Off is the entry of the environment with which a combined program behaves like the unchanged library.
const Off = switchVariable + "=0"

// Combine returns one mutant that holds many, because a build takes much longer than most searches.
// Each changed function begins with a switch, whose cases are its broken bodies.
//
// env maps the Number of a mutant to the entry of the environment that turns it on. A mutant without an entry
// needs a build of its own: it changes more than the bodies of functions, or does not fit the source.
func Combine(root string, all []mutants.Mutant) (combined mutants.Mutant, env map[string]string) {
	c := combiner{root: root, files: map[string]*source{}}
	env = map[string]string{}
	for i, m := range all {
		if added := c.add(m, i+1); added {
			env[m.Number] = fmt.Sprintf("%s=%d", switchVariable, i+1)
		}
	}
	combined.Name = "combined"
	for i, name := range slices.Sorted(maps.Keys(c.files)) {
		s := c.files[name]
		combined.Also = append(combined.Also, mutants.Replacement{File: name, Old: s.text, New: s.withSwitches(fmt.Sprint("activeMutant", i))})
	}
	return combined, env
}

type combiner struct {
	root  string
	files map[string]*source
}

// add adds the broken bodies of m under a label, either all of them or none.
func (c *combiner) add(m mutants.Mutant, label int) (added bool) {
	texts, err := m.Apply(c.root)
	if err != nil {
		return false
	}
	cases := map[*function]string{}
	for name, text := range texts {
		original, broken := c.load(name), split(text)
		if original == nil || broken == nil || !original.sameDeclarations(broken) {
			return false
		}
		for i, f := range broken.functions {
			switch was := original.functions[i]; {
			case f.body == was.body:
			case strings.Contains(f.body, "recover()"): // its result depends on the depth of the call
				return false
			case f.results == "":
				cases[was] = fmt.Sprintf("case %d:\nfunc() {%s}()\nreturn\n", label, f.body)
			default:
				cases[was] = fmt.Sprintf("case %d:\nreturn func() %s {%s}()\n", label, f.results, f.body)
			}
		}
	}
	for f, text := range cases {
		f.cases += text
	}
	return true
}

// load returns an unchanged file, or nil if it cannot be read or parsed.
func (c *combiner) load(name string) *source {
	if c.files[name] == nil {
		content, err := os.ReadFile(filepath.Join(c.root, filepath.FromSlash(name)))
		if s := split(string(content)); err == nil && s != nil {
			c.files[name] = s
		}
	}
	return c.files[name]
}

// source is a Go file in pieces: head, which ends with the package clause, the functions, and tail.
type source struct {
	text, head, tail string
	functions        []*function
}

type function struct {
	// before is all text since the previous piece, and body the text between the braces.
	before, body string
	results      string
	cases        string
}

// split returns nil if text is not a Go file.
func split(text string) *source {
	file, err := parser.ParseFile(token.NewFileSet(), "", text, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	between := func(from, to token.Pos) string { return text[from-file.FileStart : to-file.FileStart] }
	at := file.Name.End()
	s := &source{text: text, head: between(file.FileStart, at)}
	for _, decl := range file.Decls {
		if d, ok := decl.(*ast.FuncDecl); ok && d.Body != nil {
			s.functions = append(s.functions, &function{
				before: between(at, d.Body.Lbrace+1), body: between(d.Body.Lbrace+1, d.Body.Rbrace),
				results: strings.TrimSpace(between(d.Type.Params.End(), d.Body.Lbrace)),
			})
			at = d.Body.Rbrace
		}
	}
	s.tail = between(at, file.FileEnd)
	return s
}

func (s *source) sameDeclarations(other *source) bool {
	return s.head == other.head && s.tail == other.tail &&
		slices.EqualFunc(s.functions, other.functions, func(a, b *function) bool { return a.before == b.before })
}

// withSwitches returns the file with all its cases. It declares the variable that selects among them.
func (s *source) withSwitches(variable string) string {
	var b strings.Builder
	b.WriteString(s.head + `; import (mutantos "os"; mutantstrconv "strconv")`)
	for _, f := range s.functions {
		b.WriteString(f.before)
		if f.cases != "" {
			fmt.Fprintf(&b, "\nswitch %s {\n%s}\n", variable, f.cases)
		}
		b.WriteString(f.body)
	}
	fmt.Fprintf(&b, "%s\nvar %s, _ = mutantstrconv.Atoi(mutantos.Getenv(%q))\n", s.tail, variable, switchVariable)
	return b.String()
}
