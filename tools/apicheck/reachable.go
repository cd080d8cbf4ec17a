package main

import "go/types"

// reachable holds the named types that programs can get at, by their qualified names. Some are in internal packages.
type reachable map[string]*types.TypeName

func qualified(o *types.TypeName) string { return o.Pkg().Path() + "." + o.Name() }

func (a api) reachable() reachable {
	r := reachable{}
	for _, p := range a {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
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
			for m := range t.Methods() {
				if m.Exported() {
					r.add(m.Type())
				}
			}
		}
	case *types.Struct:
		for f := range t.Fields() {
			if f.Exported() {
				r.add(f.Type())
			}
		}
	case *types.Interface:
		for m := range t.Methods() {
			if m.Exported() {
				r.add(m.Type())
			}
		}
	case *types.Signature:
		r.add(t.Params())
		r.add(t.Results())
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
