package main

import (
	"go/types"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// unused returns the additions whose names occur in no page of the manual, no example, and no other package.
// It leaves out types, which a program can use without naming them.
func (a api) unused(added names, root string) ([]string, error) {
	added = maps.Clone(added)
	maps.DeleteFunc(added, func(_ string, o types.Object) bool { _, isType := o.(*types.TypeName); return isType })
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, err
	}
	files := slices.Collect(maps.Values(a))[0].Fset // all packages share it
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "CHANGELOG.md" {
			return err
		}
		isTest := strings.HasSuffix(path, "_test.go")
		shows := filepath.Ext(path) == ".md" || isTest && strings.HasPrefix(d.Name(), "example")
		if !shows && (isTest || filepath.Ext(path) != ".go") {
			return nil
		}
		text, err := os.ReadFile(path)
		words := word.FindAllString(string(text), -1)
		maps.DeleteFunc(added, func(_ string, o types.Object) bool {
			elsewhere := filepath.Dir(path) != filepath.Dir(files.Position(o.Pos()).Filename)
			return (shows || elsewhere) && slices.Contains(words, o.Name())
		})
		return err
	})
	return slices.Sorted(maps.Keys(added)), err
}

var word = regexp.MustCompile(`\w+`)

// addedBy returns the names that only present has.
func (a api) addedBy(present api) names {
	added := present.names()
	for name := range a.names() {
		delete(added, name)
	}
	return added
}

// names holds declarations, and their fields and methods, by their qualified names.
type names map[string]types.Object

// names returns all that programs can use. A type goes by its public name if it has one, so it may move behind an alias.
func (a api) names() names {
	all, hidden := names{}, a.reachable()
	for path, loaded := range a {
		p := loaded.Types
		for _, name := range p.Scope().Names() {
			o := p.Scope().Lookup(name)
			if !o.Exported() {
				continue
			}
			all[path+"."+name] = o
			if to := target(p, name); to != nil {
				delete(hidden, qualified(to))
				if a[to.Pkg().Path()] != nil && to != o {
					continue // an alias of a public type, whose members have their names there
				}
			}
			if _, isType := o.(*types.TypeName); isType {
				all.addMembers(path+"."+name, o.Type())
			}
		}
	}
	for name, o := range hidden {
		if a.owns(o.Pkg().Path()) {
			all.addMembers(name, o.Type())
		}
	}
	return all
}

// owns reports whether a package is one of a, or an internal one that they may import. Other packages are dependencies.
func (a api) owns(path string) bool {
	parent, _, internal := strings.Cut(path+"/", "/internal/")
	for public := range a {
		if public == path || internal && strings.HasPrefix(public+"/", parent+"/") {
			return true
		}
	}
	return false
}

func (n names) addMembers(owner string, t types.Type) {
	for _, m := range members(t) {
		n[owner+"."+m.Name()] = m
	}
}
