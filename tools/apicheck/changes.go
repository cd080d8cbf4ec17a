package main

import (
	"cmp"
	"go/types"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

// change can break a program. Its name is such as replica.Config.Tick, or the import path of a removed package.
type change struct{ name, message string }

func (c change) compare(other change) int {
	return cmp.Or(cmp.Compare(c.name, other.name), cmp.Compare(c.message, other.message))
}

// brokenBy returns the incompatible changes from a to present. They include new values of constants.
func (a api) brokenBy(present api) (broken []change) {
	moved := map[string]string{}
	for path, p := range a {
		if present[path] == nil {
			broken = append(broken, change{name: path, message: "removed"})
			continue
		}
		former, now := p.Types, present[path].Types
		broken = append(broken, a.incompatible(former, now, "")...)
		// apidiff does not look into a type of another package. So compare each alias at its target.
		for _, name := range former.Scope().Names() {
			from, to := target(former, name), target(now, name)
			if from == nil || to == nil || from.Name() != to.Name() {
				continue
			}
			// A type may replace its alias only if programs could not name the alias's target.
			if to.Pkg() == now && !isInternal(from.Pkg().Path()) {
				continue
			}
			broken = append(broken, a.incompatible(from.Pkg(), to.Pkg(), to.Name())...)
			if from.Pkg().Path() != to.Pkg().Path() {
				moved[qualified(from)], moved[qualified(to)] = to.Name(), to.Name()
			}
		}
	}
	reached := present.reachable()
	for name, from := range a.reachable() {
		if to := reached[name]; to != nil && isInternal(from.Pkg().Path()) {
			broken = append(broken, a.incompatible(from.Pkg(), to.Pkg(), to.Name())...)
		}
	}
	// A type that has moved, and left an alias, is still the same for programs.
	broken = slices.DeleteFunc(broken, func(c change) bool { return isOnlyMove(c.message, moved) })
	slices.SortFunc(broken, change.compare)
	return slices.Compact(broken)
}

// isOnlyMove reports whether a change vanishes once moved types lose their packages. moved maps qualified names to plain ones.
func isOnlyMove(message string, moved map[string]string) bool {
	message = typeName.ReplaceAllStringFunc(message, func(name string) string { return cmp.Or(moved[name], name) })
	_, change, _ := strings.Cut(message, ": changed from ")
	from, to, found := strings.Cut(change, " to ")
	return found && from == to
}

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
func (a api) incompatible(former, present *types.Package, only string) (changes []change) {
	for _, c := range apidiff.Changes(former, present).Changes {
		if declared, member := subject(c.Message); !c.Compatible && (only == "" || declared == only) {
			changes = append(changes, change{name: a.nameOf(former, declared) + member, message: c.Message})
		}
	}
	return changes
}

// decoration matches the pointers and type parameters in the messages of apidiff.
var decoration = regexp.MustCompile(`[(*)]|\[[^]]*]`)

// subject returns the declaration that a message of apidiff is about, and its field or method with a leading dot, if any.
// Such a message begins with "F:", "T.A:", "(*T[X]).M:" or "base.M, method set of *T:".
func subject(message string) (declared, member string) {
	head, _, _ := strings.Cut(message, ": ")
	head, promotedTo, _ := strings.Cut(decoration.ReplaceAllString(head, ""), ", method set of ")
	member = path.Ext(head)
	return cmp.Or(promotedTo, strings.TrimSuffix(head, member)), member
}

// nameOf returns the name that programs have for a declaration. An internal type goes by its first public alias.
func (a api) nameOf(p *types.Package, declared string) string {
	if isInternal(p.Path()) {
		for _, path := range slices.Sorted(maps.Keys(a)) {
			public := a[path].Types
			for _, name := range public.Scope().Names() {
				if to := target(public, name); to != nil && to == p.Scope().Lookup(declared) {
					return a.qualifier(public) + "." + name
				}
			}
		}
	}
	return a.qualifier(p) + "." + declared
}

// qualifier returns the name of a package. If a public package is its namesake, the parent directory comes first.
func (a api) qualifier(p *types.Package) string {
	for _, other := range a {
		if other.Name == p.Name() && other.PkgPath != p.Path() {
			return path.Base(path.Dir(p.Path())) + "/" + p.Name()
		}
	}
	return p.Name()
}
