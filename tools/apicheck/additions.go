package main

import (
	"go/types"
	"slices"
	"strings"
)

// unexplained compares the additions with the text of their list. It returns a complaint for each difference.
func unexplained(added []string, list string) (complaints []string) {
	listed := map[string]bool{}
	for line := range strings.Lines(list) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		name, fault, _ := strings.Cut(line, ":")
		switch {
		case listed[name]:
			complaints = append(complaints, name+": listed twice")
		case !slices.Contains(added, name):
			complaints = append(complaints, name+": listed, but no addition to the last release")
		case fault == "":
			complaints = append(complaints, name+": listed without the fault that needs it")
		}
		listed[name] = true
	}
	for _, name := range added {
		if !listed[name] {
			complaints = append(complaints, name+": added, but not listed")
		}
	}
	return complaints
}

// addedBy returns the names that only present has, in order.
func (a api) addedBy(present api) (added []string) {
	former := a.names()
	for name := range present.names() {
		if !former[name] {
			added = append(added, name)
		}
	}
	slices.Sort(added)
	return added
}

// names is a set of qualified names: of packages, their declarations, and the fields and methods of those.
type names map[string]bool

// names returns all that programs can use. A type goes by its public name if it has one, so it may move behind an alias.
func (a api) names() names {
	all, hidden := names{}, a.reachable()
	for path, p := range a {
		all[path] = true
		for _, name := range p.Scope().Names() {
			o := p.Scope().Lookup(name)
			if !o.Exported() {
				continue
			}
			all[path+"."+name] = true
			if to := target(p, name); to != nil {
				delete(hidden, qualified(to))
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
		n[owner+"."+m.Name()] = true
	}
}
