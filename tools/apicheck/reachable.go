package main

import (
	"go/types"
	"slices"
)

// reachable holds the named types that programs can get at, by their qualified names. Some are in internal packages.
type reachable map[string]*types.TypeName

func qualified(o *types.TypeName) string { return o.Pkg().Path() + "." + o.Name() }

func (a api) reachable() reachable {
	r := reachable{}
	for _, p := range a {
		for _, name := range p.Types.Scope().Names() {
			if o := p.Types.Scope().Lookup(name); o.Exported() {
				r.add(o.Type())
			}
		}
	}
	return r
}

func (r reachable) add(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			r.add(argument)
		}
		if o := t.Obj(); o.Pkg() != nil && r[qualified(o)] == nil {
			r[qualified(o)] = o
			r.add(t.Underlying())
			r.addMembers(t)
		}
	case *types.Struct, *types.Interface:
		r.addMembers(t)
	case *types.Signature:
		if !isHook(t) {
			r.add(t.Params())
			r.add(t.Results())
		}
	case *types.Tuple:
		for v := range t.Variables() {
			r.add(v.Type())
		}
	case *types.Map:
		r.add(t.Key())
		r.add(t.Elem())
	case interface{ Elem() types.Type }:
		r.add(t.Elem())
	}
}

// isHook reports whether only the library can call a function, because it first takes a type of an internal package hooks.
func isHook(f *types.Signature) bool {
	if f.Params().Len() == 0 {
		return false
	}
	first, ok := f.Params().At(0).Type().(*types.Named)
	if !ok {
		return false
	}
	p := first.Obj().Pkg()
	return p != nil && p.Name() == "hooks" && isInternal(p.Path())
}

func (r reachable) addMembers(t types.Type) {
	for _, m := range members(t) {
		r.add(m.Type())
	}
}

// members returns the exported fields and methods of a type, also the promoted ones. Some may occur twice.
func members(t types.Type) []types.Object {
	all := fields(t, nil)
	for _, receiver := range []types.Type{t, types.NewPointer(t)} {
		for m := range types.NewMethodSet(receiver).Methods() {
			all = append(all, m.Obj())
		}
	}
	return slices.DeleteFunc(all, func(o types.Object) bool { return !o.Exported() })
}

// fields takes the fields through which t is embedded, because a type may embed a pointer to itself.
func fields(t types.Type, through []*types.Var) (all []types.Object) {
	if pointer, ok := t.Underlying().(*types.Pointer); ok {
		t = pointer.Elem()
	}
	s, ok := t.Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	for f := range s.Fields() {
		all = append(all, f)
		if f.Embedded() && !slices.Contains(through, f.Origin()) {
			all = append(all, fields(f.Type(), append(through, f.Origin()))...)
		}
	}
	return all
}
