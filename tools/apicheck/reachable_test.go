package main

import "testing"

// Each change stops the quoted code of a program from building.
func TestBreaksInInternalTypes(t *testing.T) {
	const (
		alias    = "type T = q.T; "
		embeds   = "type T struct{ base }; type base struct{}; "
		holds    = "type T struct{ In U }; "
		field    = "type U struct{ A int }; "
		noField  = "type U struct{}; "
		returnsU = "func F() q.U"
	)
	for _, tt := range []struct{ name, code, formerP, formerQ, p, q string }{
		{"a promoted method behind an alias", "p.T{}.M()", alias, embeds + "func (base) M() {}", alias, embeds},
		{"a field of a field behind an alias", "p.T{}.In.A", alias, holds + field, alias, holds + noField},
		{"a field of a result", "p.F().A", returnsU, field, returnsU, noField},
		{
			"a namesake beside a moved type", "p.F(p.U{})", "type T int; " + field + "func F(U)", "",
			alias + field + "func F(q.U)", "type T int; " + noField,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if len(module(t, tt.formerP, tt.formerQ).brokenBy(module(t, tt.p, tt.q))) == 0 {
				t.Errorf("%s builds no more, but nothing is reported", tt.code)
			}
		})
	}
}

func TestResultOfAHookMayChange(t *testing.T) {
	with := func(name, fields string) api {
		a, err := load(files{
			"p/p.go":                     `package p; import q "example.com/m/internal/` + name + `"; func F(q.Key) (u q.U) { return }`,
			"internal/" + name + "/q.go": "package " + name + "; type Key struct{}; type U struct{" + fields + "}",
		}.write(t))
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	for name, want := range map[string]int{"hooks": 0, "other": 1} {
		if got := with(name, "A int").brokenBy(with(name, "")); len(got) != want {
			t.Errorf("package %s: got %v, want %d changes", name, got, want)
		}
	}
}
