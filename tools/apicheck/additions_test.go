package main

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestAdditions(t *testing.T) {
	const (
		empty  = "type T struct{}; "
		field  = "type T struct{ A int }; "
		method = "func (*T) M() {}; "
		alias  = "type T = q.T; "
		result = "func F() []*q.T; "
		embeds = "type U struct{ *base }; type base struct{ *U; q.T }; "
		holds  = "type U struct{ base }; type base struct{ In q.T }; "
		hidden = "type t int; var V t; "
		sealed = "type I interface{ m(); "
	)
	for _, tt := range []struct{ name, formerP, formerQ, p, q, want string }{
		{"declarations", "", "", "const C = 1; var V int; func F(); " + field, "", "p.C p.F p.T p.T.A p.V"},
		{"members", empty, "", field + method, "", "p.T.A p.T.M"},
		{"members of a generic type", "type T[X any] struct{}", "", "type T[X any] struct{ A X }; func (*T[X]) M()", "", "p.T.A p.T.M"},
		{"a method of a sealed interface", sealed + "}", "", sealed + "M() }", "", "p.I.M"},
		{"behind an alias", alias, empty, alias, field + method, "p.T.A p.T.M"},
		{"behind an alias of a struct", "type T = struct{}", "", "type T = struct{ A int }", "", "p.T.A"},
		{"in an internal result", result, empty, result, field + method, "internal/q.T.A internal/q.T.M"},
		{"in an unexported type", hidden, "", hidden + "func (t) M()", "", "p.t.M"},
		{"promoted members", embeds, empty, embeds, field + method, "internal/q.T.A internal/q.T.M p.U.A p.U.M"},
		{"behind a promoted field", holds, empty, holds, field, "internal/q.T.A"},
		{"a type of a dependency", "", "", `import "unicode"; var V unicode.Range16`, "", "p.V"},
		{"unexported names", empty, "", "type T struct{ a q.T }; func (T) m(); func f()", field, ""},
		{"a new embedded type", field, "", "type T struct{ base }; type base struct{ A int }", "", ""},
		{"a moved type", field + method, "", alias, field + method + "func F()", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			added := slices.Sorted(maps.Keys(module(t, tt.formerP, tt.formerQ).addedBy(module(t, tt.p, tt.q))))
			if got := strings.ReplaceAll(strings.Join(added, " "), "example.com/m/", ""); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
