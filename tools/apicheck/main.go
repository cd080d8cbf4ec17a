// Apicheck fails if programs that were written for earlier commits may not build any more:
//
//	apicheck DIR...
//
// Each DIR holds the files of such a commit. Apicheck compares the exported API of their packages
// with that in the current directory. It compiles nothing.
//
// The last DIR is the last release. Apicheck also fails unless additions.txt lists exactly the additions since then.
package main

import (
	"cmp"
	_ "embed"
	"fmt"
	"go/types"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"

	"github.com/raft/raft/tools/internal/declarations"
)

// api holds the packages that programs can import, by their paths.
type api map[string]*types.Package

//go:embed additions.txt
var allowedAdditions string

func main() {
	log.SetFlags(0)
	if len(os.Args) < 2 {
		log.Fatal("usage: apicheck DIR...")
	}
	present, err := load(".")
	if err != nil {
		log.Fatal(err)
	}
	var former api
	for _, dir := range os.Args[1:] {
		former, err = load(dir)
		if err != nil {
			log.Fatal(err)
		}
		if broken := former.brokenBy(present); len(broken) > 0 {
			log.Fatalf("programs that were written for %s may not build any more:\n%s", filepath.Base(dir), strings.Join(broken, "\n"))
		}
		fmt.Printf("%s: %d packages are compatible\n", filepath.Base(dir), len(former))
	}
	if complaints := unexplained(former.addedBy(present), allowedAdditions); len(complaints) > 0 {
		log.Fatalf("the API is closed, see tools/apicheck/additions.txt:\n%s", strings.Join(complaints, "\n"))
	}
}

// load reads the released modules in a directory.
func load(dir string) (api, error) {
	patterns := []string{"./..."}
	for _, module := range []string{"raftexample", "raftfsm", "raftsql", "raftsql/tools"} {
		if _, err := os.Stat(filepath.Join(dir, module)); err == nil {
			patterns = append(patterns, "./"+module+"/...")
		}
	}
	roots, err := packages.Load(&packages.Config{
		Mode: packages.LoadAllSyntax &^ packages.NeedTypesInfo, Dir: dir, Env: append(os.Environ(), "CGO_ENABLED=0"), ParseFile: declarations.Parse,
	}, patterns...)
	if err != nil {
		return nil, err
	}
	for p := range packages.Postorder(roots) {
		for _, err := range p.Errors {
			if err.Kind != packages.TypeError {
				return nil, err
			}
		}
	}
	found := api{}
	for _, p := range roots {
		importable := p.Name != "main" && len(p.GoFiles) > 0 && !strings.Contains(p.PkgPath+"/", "/internal/")
		if importable {
			found[p.PkgPath] = p.Types
		}
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("%s has no packages", dir)
	}
	return found, nil
}

// brokenBy returns the incompatible changes from a to present.
func (a api) brokenBy(present api) (broken []string) {
	moved := map[string]string{}
	for path, former := range a {
		now := present[path]
		if now == nil {
			broken = append(broken, path+": removed")
			continue
		}
		broken = append(broken, incompatible(former, now, "")...)
		// apidiff does not look into a type of another package. So compare each alias at its target.
		for _, name := range former.Scope().Names() {
			from, to := target(former, name), target(now, name)
			if from == nil || to == nil || from.Name() != to.Name() {
				continue
			}
			// A type may replace its alias only if programs could not name the alias's target.
			if to.Pkg() == now && !strings.Contains(from.Pkg().Path(), "/internal/") {
				continue
			}
			broken = append(broken, incompatible(from.Pkg(), to.Pkg(), to.Name())...)
			if from.Pkg().Path() != to.Pkg().Path() {
				moved[qualified(from)], moved[qualified(to)] = to.Name(), to.Name()
			}
		}
	}
	reached := present.reachable()
	for name, from := range a.reachable() {
		if to := reached[name]; to != nil && strings.Contains(name, "/internal/") {
			broken = append(broken, incompatible(from.Pkg(), to.Pkg(), to.Name())...)
		}
	}
	// A type that has moved, and left an alias, is still the same for programs.
	broken = slices.DeleteFunc(broken, func(message string) bool { return isOnlyMove(message, moved) })
	broken = slices.DeleteFunc(broken, released.MatchString)
	slices.Sort(broken)
	return slices.Compact(broken)
}

// isOnlyMove reports whether a change vanishes once moved types lose their packages. moved maps qualified names to plain ones.
func isOnlyMove(message string, moved map[string]string) bool {
	message = typeName.ReplaceAllStringFunc(message, func(name string) string { return cmp.Or(moved[name], name) })
	_, change, _ := strings.Cut(message, ": changed from ")
	from, to, found := strings.Cut(change, " to ")
	return found && from == to
}

// released matches how 0.3 has changed the result of replica.Simulated, which exists only for package rafttest.
var released = regexp.MustCompile(`/replicasim: (Copy\.(At|Hosted|NewResult|Value): added|Machines\.NewHost: removed)$`)

var typeName = regexp.MustCompile(`\w[\w./-]*`)

// target returns the type that an exported name of a package stands for, or nil.
func target(p *types.Package, name string) *types.TypeName {
	if o, ok := p.Scope().Lookup(name).(*types.TypeName); ok && o.Exported() {
		if named, ok := types.Unalias(o.Type()).(*types.Named); ok && named.Obj().Pkg() != nil {
			return named.Obj()
		}
	}
	return nil
}

// incompatible returns the incompatible changes of a package, or only those of one type and its members.
func incompatible(former, present *types.Package, only string) (messages []string) {
	for _, c := range apidiff.Changes(former, present).Changes {
		_, promotedTo, _ := strings.Cut(c.Message, ", method set of ")
		isPunctuation := func(r rune) bool { return strings.ContainsRune("(*).[:", r) }
		subject := strings.FieldsFunc(cmp.Or(promotedTo, c.Message), isPunctuation)[0]
		if !c.Compatible && (only == "" || subject == only) {
			messages = append(messages, present.Path()+": "+c.Message)
		}
	}
	return messages
}
