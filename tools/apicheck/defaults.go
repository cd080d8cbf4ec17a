package main

import (
	"fmt"
	"go/ast"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

// defaultsChangedBy returns the fields whose comments state one number as the default in a, and another in present.
func (a api) defaultsChangedBy(present api) (changes []change) {
	now := present.defaults()
	for name, was := range a.defaults() {
		if is := now[name]; is != "" && is != was {
			changes = append(changes, change{name: name, message: fmt.Sprintf("default changed from %s to %s", was, is)})
		}
	}
	slices.SortFunc(changes, change.compare)
	return changes
}

var statedDefault = regexp.MustCompile(`\b[Dd]efault(?::| is)? (\d+(?:[.,]\d+)*(?: (?:[nµm]?s|[KMG]iB|second|minute|hour)s?\b)?)`)

// defaults returns the stated defaults of the fields that programs can get at.
func (a api) defaults() map[string]string {
	found, reached := map[string]string{}, a.reachable()
	for p := range packages.Postorder(slices.Collect(maps.Values(a))) {
		if !a.owns(p.PkgPath) {
			continue
		}
		for _, file := range p.Syntax {
			for node := range ast.Preorder(file) {
				if spec, ok := node.(*ast.TypeSpec); ok && reached[p.PkgPath+"."+spec.Name.Name] != nil {
					a.addDefaults(found, p.Types, spec)
				}
			}
		}
	}
	return found
}

func (a api) addDefaults(found map[string]string, p *types.Package, spec *ast.TypeSpec) {
	s, ok := spec.Type.(*ast.StructType)
	if !ok {
		return
	}
	for _, field := range s.Fields.List {
		stated := statedDefault.FindStringSubmatch(strings.ReplaceAll(field.Doc.Text()+field.Comment.Text(), "\n", " "))
		for _, name := range field.Names {
			if stated != nil && name.IsExported() {
				found[a.nameOf(p, spec.Name.Name)+"."+name.Name] = stated[1]
			}
		}
	}
}
