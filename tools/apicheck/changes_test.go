package main

import (
	"strings"
	"testing"
)

func TestChanges(t *testing.T) {
	const (
		field  = "type T struct{ A int }; "
		method = "func (*T) M() {}; "
		use    = "func F(T) {}; "
		alias  = "type T = q.T; "
	)
	for _, tt := range []struct{ name, formerP, formerQ, p, q, want string }{
		{"an added function", field, "", field + use, "", ""},
		{"a removed function", field + use, "", field, "", "p.F F: removed"},
		{"another parameter", field + use, "", field + "func F(*T) {}", "", "p.F F: changed"},
		{"a new method of an interface", "type I interface{ A() }", "", "type I interface{ A(); B() }", "", "p.I.B I.B: added"},
		{"a moved type", field + method + use, "", alias + use, field + method, ""},
		{"a moved type without its method", field + method, "", alias, field, "p.T.M (*T).M: removed"},
		{"a type instead of its alias", alias + use, field + method, field + method + use, "", ""},
		{"a type instead of its alias, without its method", alias, field + method, field, "", "p.T.M (*T).M: removed"},
		{"another field behind an alias", alias, field, alias, "type T struct{ A string }", "p.T.A T.A: changed"},
		{"an alias with another name", "type U = q.T", field, "type U = q.T", "type T struct{}", "p.U.A T.A: removed"},
		{"an internal type without an alias", "var V q.T", field, "var V q.T", "type T struct{}", "q.T.A T.A: removed"},
		{"a promoted method", "type T struct{ base }; type base int; func (base) M()", "", "type T struct{}", "", "p.T.M base.M, method set of *T"},
		{"a method of a generic type", "type T[X, Y any] int; func (*T[X, Y]) M()", "", "type T[X, Y any] int", "", "p.T.M (*T[X, Y]).M"},
		{"another value of a constant", "const C = 1", "", "const C = 2", "", "p.C C: value changed"},
		{"a removed internal function", alias, field + use, alias, field, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var got string
			for _, c := range module(t, tt.formerP, tt.formerQ).brokenBy(module(t, tt.p, tt.q)) {
				got += c.name + " " + c.message + "\n"
			}
			if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
