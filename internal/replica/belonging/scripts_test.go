package belonging

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each line of a script is a case for member 1: its name, a colon, and steps with semicolons between them. A line with
// the name "all" begins each case up to the next empty line. steps_test.go has the steps, and notation_test.go their values.
//
// The outcome of a step is a line for each action, or the answer to a question. "=>" says what it must be:
//
//	tick => Fence to 2 & !End   it contains the first text, and not the second
//	tick => nothing             it is empty
//	IsVoter? 2 => true          a question calls a method of State or Membership
//
// No flag rewrites the outcomes, because they must follow from the rules.
func TestScripts(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.txt")
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) { runScript(t, path) })
	}
}

func runScript(t *testing.T, path string) {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	var all outcomes
	common := ""
	for i, line := range strings.Split(string(text), "\n") {
		switch name, steps, _ := strings.Cut(strings.TrimSpace(line), ": "); {
		case name == "" || name == "all":
			common = steps
		case !strings.HasPrefix(name, "#"):
			s := newScript(t, fmt.Sprintf("%s:%d: %s", path, i+1, name))
			require.Contains(t, steps, " => ", s.place)
			for step := range strings.SplitSeq(common+";"+steps, ";") {
				all.check(s, step)
			}
		}
	}
	for _, text := range all.denied {
		assert.True(t, strings.Contains(all.seen.String(), text), "no step has the outcome %q, so its absence proves nothing", text)
	}
}

// outcomes holds what the steps of one file have given, and the texts that some of them must not give.
type outcomes struct {
	seen   strings.Builder
	denied []string
}

// check performs a step, and compares its outcome.
func (o *outcomes) check(s *script, step string) {
	command, wanted, _ := strings.Cut(step, " => ")
	if command == "" {
		return
	}
	got := s.perform(strings.Fields(command))
	o.seen.WriteString(got + "\n")
	for want := range strings.SplitSeq(wanted, " & ") {
		text, denied := strings.CutPrefix(want, "!")
		holds := strings.Contains(got, text) != denied
		if want == "nothing" {
			holds = got == ""
		}
		if !holds {
			s.t.Errorf("%s: %q must give %q, but gives:\n%s", s.place, strings.TrimSpace(command), want, got)
		}
		if denied {
			o.denied = append(o.denied, text)
		}
	}
}

// perform returns the outcome of a step.
func (s *script) perform(words []string) string {
	verb, args := words[0], words[1:]
	if method, is := strings.CutSuffix(verb, "?"); is {
		return s.ask(method, args)
	}
	s.outcome = nil
	for _, steps := range []steps{startSteps, worldSteps, logSteps, eventSteps} {
		if step := steps[verb]; step != nil {
			step(s, args)
			return strings.Join(s.outcome, "\n")
		}
	}
	s.t.Fatalf("%s: %s is no step", s.place, verb)
	return ""
}

// ask calls a method. A frame is written as in the step "from".
func (s *script) ask(name string, args []string) string {
	switch name {
	case "IsRoutine":
		return fmt.Sprint(s.IsRoutine(s.parseFrame(args)))
	case "Counts":
		return fmt.Sprint(s.Counts(s.parseFrame(args)))
	case "MayFetch":
		f := s.parseFrame(slices.Insert(args, 1, "Message"))
		return fmt.Sprint(s.MayFetch(f.Remote, f.Cluster))
	case "Delays":
		return fmt.Sprint(s.Delays(s.parseAddition(args)))
	case "Trouble":
		return s.Trouble(s.number(args[0])).Text
	case "Phase":
		return phaseNames[s.Phase()]
	}
	method := reflect.ValueOf(&s.State).MethodByName(name)
	if !method.IsValid() {
		method = reflect.ValueOf(s.members).MethodByName(name)
	}
	require.True(s.t, method.IsValid(), "%s: %s is no method", s.place, name)
	var in []reflect.Value
	for _, arg := range args {
		in = append(in, reflect.ValueOf(s.number(arg)))
	}
	var results []string
	for _, result := range method.Call(in) {
		results = append(results, fmt.Sprint(result))
	}
	return strings.Join(results, " ")
}
