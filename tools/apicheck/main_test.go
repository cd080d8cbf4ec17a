package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// files maps paths to texts.
type files map[string]string

// write returns the directory of a module with these files.
func (f files) write(t *testing.T) string {
	all := fstest.MapFS{"go.mod": {Data: []byte("module example.com/m\ngo 1.27\n")}}
	for name, text := range f {
		all[name] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, all); err != nil {
		t.Fatal(err)
	}
	return dir
}

// module returns the API of a module with the packages p and internal/q.
func module(t *testing.T, p, q string) api {
	a, err := load(files{
		"p/p.go":          `package p; import "example.com/m/internal/q"; ` + p,
		"internal/q/q.go": "package q; " + q,
	}.write(t))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func TestCheck(t *testing.T) {
	p := func(text string) files { return files{"p/p.go": "package p; " + text} }
	with := func(name, text string) files { return files{"p/p.go": "package p; func Open()", name: text} }
	option := func(comment string) files { return p("type T struct {\n// " + comment + "\nA int\n}") }
	const unused = "example.com/m/p.Open is new"
	for _, tt := range []struct {
		name            string
		former, present files
		news, want      string
	}{
		{"a removal", p("func F()"), p(""), "", "must name `p.F`: F: removed"},
		{"a named removal", p("func F()"), p(""), "`p.F` is gone.", ""},
		{"a removal that only a release names", p("func Old()"), p(""), "", "must name `p.Old`"},
		{"similar names", p("func F()"), p(""), "`p`, `F`, `p.Fn`, `p.F.A`, `pp.F`, `x/p.F`, `example.com/m/p`, p.F", "must name `p.F`"},
		{"only the type of a field", p("type T struct{ A int }"), p("type T struct{}"), "`p.T`", "must name `p.T.A`"},
		{"a removed package", with("r/r.go", "package r"), p("func Open()"), "`r`, `example.com/m/r/s`", "must name `example.com/m/r`"},
		{"a named package", with("r/r.go", "package r"), p("func Open()"), "`example.com/m/r`", ""},
		{"a namesake", with("x/p/p.go", "package p; func F()"), with("x/p/p.go", "package p"), "`p.F`, `m/p.F`", "must name `x/p.F`"},

		{"another default", option("Default 50 ms."), option("Default 50\n// s."), "", "`p.T.A`: default changed from 50 ms to 50 s"},
		{"a named default", option("Default 1."), option("Default 2."), "`p.T.A`", ""},
		{"a reworded default", option("Default 1,024 if 2 run."), option("With 3, the default is 1,024."), "", ""},

		{"an addition", p(""), p("func Open()"), "`p.Open`", unused},
		{"a new type", p(""), p("type T int"), "", ""},
		{"a use in its own package", p(""), with("p/use.go", "package p; var _ = Open"), "", unused},
		{"a use in a test", p(""), with("r/r_test.go", "package r; var _ = p.Open"), "", unused},
		{"a longer name in the manual", p(""), with("p.md", "Call `p.OpenAll`."), "", unused},
		{"a use in the manual", p(""), with("p.md", "Call `p.Open`."), "", ""},
		{"a use in an example", p(""), with("p/example_test.go", "package p_test; var _ = p.Open"), "", ""},
		{"a use in another package", p(""), with("r/r.go", `package r; import "example.com/m/p"; var _ = p.Open`), "", ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tt.present["CHANGELOG.md"] = "# Changelog\n\n## 0.10 (b)\n\n" + tt.news + "\n\n## 0.1 (a)\n\n`p.Old` is new.\n"
			complaints, err := check("0.1", tt.former.write(t), tt.present.write(t))
			if got := strings.Join(complaints, "\n"); err != nil || !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
				t.Errorf("got %q and %v, want %q", got, err, tt.want)
			}
		})
	}
}

func TestChangelogMustHaveTheRelease(t *testing.T) {
	if news, err := changelogSince("0.1", files{"CHANGELOG.md": "# Changelog\n\n## 0.10 (b)\n"}.write(t)); err == nil {
		t.Errorf("got %q, want an error", news)
	}
}
