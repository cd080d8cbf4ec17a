package schedule

import (
	"cmp"
	"errors"
	"fmt"
	"go/format"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"

	"github.com/raft/raft/rafttest/trace"
)

// MaxTraced is the largest number of actions for which a trace is written. With more actions, its
// HTML page is too large for browsers, and takes minutes to write.
const MaxTraced = 200_000

// WriteFiles implements rafttest.Schedule.WriteFiles.
func (s *Schedule) WriteFiles(dir string, t GoTest) ([]string, error) {
	if len(s.Actions) > MaxTraced {
		return CreateFiles(dir, []File{{Name: "schedule.txt", Write: s.writeText}})
	}
	_, tr, err := s.Trace()
	if err != nil {
		return nil, err
	}
	return CreateFiles(dir, []File{
		{Name: "schedule.txt", Write: s.writeText},
		{Name: "trace.txt", Write: func(w io.Writer) error { return trace.WriteText(w, tr) }},
		{Name: "trace.html", Write: func(w io.Writer) error { return trace.WriteHTML(w, tr) }},
		{Name: "schedule_test.go", Write: func(w io.Writer) error { return s.WriteGoTest(w, t) }},
	})
}

func (s *Schedule) writeText(w io.Writer) error {
	_, err := s.WriteTo(w)
	return err
}

// File is a file to write.
type File struct {
	Name  string
	Write func(io.Writer) error
}

// CreateFiles writes files into a directory, created if necessary, and returns their paths.
func CreateFiles(dir string, files []File) (paths []string, err error) {
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return nil, err
	}
	for _, f := range files {
		path := filepath.Join(dir, f.Name)
		out, err := os.Create(path)
		if err != nil {
			return paths, err
		}
		if err := errors.Join(f.Write(out), out.Close()); err != nil {
			return paths, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// GoTest mirrors rafttest.GoTest, which explains it.
type GoTest struct {
	Package                string
	Name                   string
	StateMachine, Workload string
}

// WriteGoTest implements rafttest.Schedule.WriteGoTest.
func (s *Schedule) WriteGoTest(w io.Writer, t GoTest) error {
	t.Package = cmp.Or(t.Package, "raft_test")
	t.Name = cmp.Or(t.Name, "Test"+camel(string(s.Rule))+"InAScheduleOf"+strconv.Itoa(len(s.Actions))+"Actions")
	text := s.String()
	literal := "`" + text + "`"
	if strings.Contains(text, "`") || strings.Contains(text, "\r") {
		literal = strconv.Quote(text)
	}
	var b strings.Builder
	err := goTestFile.Execute(&b, map[string]any{
		"Test": t, "Actions": len(s.Actions), "Rule": string(s.Rule), "Schedule": literal,
		"OwnMachine":  s.Setup.NewStateMachine != nil && t.StateMachine == "",
		"OwnWorkload": s.Workload != nil && t.Workload == "",
	})
	if err != nil {
		return fmt.Errorf("rafttest: cannot generate the Go test of a schedule: %w; please report this bug in the library", err)
	}
	file, err := format.Source([]byte(b.String()))
	if err != nil {
		return fmt.Errorf("rafttest: the generated test is not valid Go; check the fields of GoTest: %w", err)
	}
	_, err = w.Write(file)
	return err
}

// camel turns a rule's name into CamelCase, for use in the name of a test.
func camel(words string) string {
	var b strings.Builder
	for _, word := range strings.FieldsFunc(words, func(r rune) bool { return r < 'a' || r > 'z' }) {
		b.WriteString(strings.ToUpper(word[:1]) + word[1:])
	}
	return b.String()
}

var goTestFile = template.Must(template.New("test").Parse(`package {{.Test.Package}}

import (
	"strings"
	"testing"

	"github.com/raft/raft/rafttest"
)

// {{.Test.Name}} repeats {{.Actions}} actions that broke a rule{{with .Rule}}: {{.}}{{end}}.
// It fails as long as they break one.
func {{.Test.Name}}(t *testing.T) {
	s, err := rafttest.ParseSchedule(strings.NewReader({{.Schedule}}))
	if err != nil {
		t.Fatal(err)
	}
{{- with .Test.StateMachine}}
	s.Setup.NewStateMachine = {{.}}
{{- end}}
{{- if .OwnMachine}}
	s.Setup.NewStateMachine = nil // fill in the value of Options.NewStateMachine
	if s.Setup.NewStateMachine == nil {
		t.Fatal("the run had its own state machine: fill in s.Setup.NewStateMachine above")
	}
{{- end}}
{{- with .Test.Workload}}
	s.Workload = {{.}}
{{- end}}
{{- if .OwnWorkload}}
	s.Workload = nil // fill in the value of Options.Workload
	if s.Workload == nil {
		t.Fatal("the run had its own workload: fill in s.Workload above")
	}
{{- end}}
	out, err := s.Replay()
	if err != nil {
		t.Fatal(err)
	}
	if out.Violation != nil {
		t.Fatal(out.Violation)
	}
}
`))
