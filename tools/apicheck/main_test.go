package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// module returns the API of a module with the packages p and internal/q.
func module(t *testing.T, p, q string) api {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":          {Data: []byte("module example.com/m\ngo 1.26\n")},
		"p/p.go":          {Data: []byte(`package p; import "example.com/m/internal/q"; ` + p)},
		"internal/q/q.go": {Data: []byte("package q; " + q)},
	})
	if err != nil {
		t.Fatal(err)
	}
	a, err := load(dir)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestChanges(t *testing.T) {
	const (
		field  = "type T struct{ A int }; "
		method = "func (*T) M() {}; "
		use    = "func F(T) {}; "
		alias  = "type T = q.T; "
	)
	for _, tt := range []struct{ name, formerP, formerQ, p, q, want string }{
		{"an added function", field, "", field + use, "", ""},
		{"a removed function", field + use, "", field, "", "F: removed"},
		{"another parameter", field + use, "", field + "func F(*T) {}", "", "F: changed"},
		{"a new method of an interface", "type I interface{ A() }", "", "type I interface{ A(); B() }", "", "I.B: added"},
		{"a moved type", field + method + use, "", alias + use, field + method, ""},
		{"a moved type without its method", field + method, "", alias, field, "(*T).M: removed"},
		{"a type instead of its alias", alias + use, field + method, field + method + use, "", ""},
		{"a type instead of its alias, without its method", alias, field + method, field, "", "(*T).M: removed"},
		{"another field behind an alias", alias, field, alias, "type T struct{ A string }", "T.A: changed"},
		{"a removed internal function", alias, field + use, alias, field, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got := strings.Join(module(t, tt.formerP, tt.formerQ).brokenBy(module(t, tt.p, tt.q)), "\n")
			if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
	if got := module(t, field, "").brokenBy(api{}); len(got) != 1 {
		t.Errorf("a removed package gives %q", got)
	}
}
