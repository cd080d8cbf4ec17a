package driver

import (
	"cmp"
	"database/sql/driver"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// mostParameters is SQLite's limit for a statement.
const mostParameters = 32766

// parametersOf returns the parameters of a statement in the order in which SQLite numbers them. A number that is
// skipped, as 1 by a lone ?2, has the name "".
func parametersOf(text string) (names []string) {
	if !strings.ContainsAny(text, parameterSigns) {
		return nil
	}
	if creates(text, "VIRTUAL") { // a module gets its arguments as text
		return nil
	}
	seen := map[string]bool{}
	for t, rest := token(text); t != ""; t, rest = token(rest) {
		switch {
		case t == "?":
			names = append(names, t)
		case t[0] == '?':
			names = withNumbered(names, t)
		case isNamedParameter(t) && !seen[t]:
			seen[t] = true
			names = append(names, t)
		}
	}
	return names
}

func isNamedParameter(t string) bool {
	return len(t) > 1 && beginsParameter(t[0])
}

func withNumbered(names []string, name string) []string {
	n, _ := strconv.Atoi(name[1:])
	if n < 1 || n > mostParameters {
		return names // SQLite refuses the statement
	}
	for len(names) < n {
		names = append(names, "")
	}
	if names[n-1] == "" || names[n-1] == "?" {
		names[n-1] = name
	}
	return names
}

// assign returns a value for each parameter of a script, statement after statement. So a missing or misplaced
// argument is found before the first statement runs.
func assign(script []statement, args []driver.NamedValue) ([]driver.Value, error) {
	values := make([]driver.Value, 0, len(args))
	taken := make([]int, 0, 16)
	bound := make([]bool, len(args))
	for _, s := range script {
		for _, name := range s.parameters {
			switch at := indexOf(args, name, len(values)); {
			case name == "": // a skipped number
				values = append(values, nil)
				taken = append(taken, -1)
			case at < 0 || at >= len(args):
				return nil, fmt.Errorf("raftsql: no argument for parameter %s", cmp.Or(strings.TrimPrefix(name, "?"), strconv.Itoa(len(values)+1)))
			default:
				values = append(values, args[at].Value)
				taken = append(taken, at)
				bound[at] = true
			}
		}
	}
	if slices.Contains(bound, false) {
		return values, checkSurplus(script, args, taken)
	}
	return values, nil
}

// indexOf returns the argument for a parameter such as ?, ?2, $2 or :name. It may be out of range.
func indexOf(args []driver.NamedValue, name string, next int) int {
	if len(name) <= 1 {
		return next
	}
	if n, err := strconv.Atoi(name[1:]); err == nil {
		return n - 1
	}
	for i, v := range args {
		if v.Name == name[1:] {
			return i
		} else if i == next && v.Name != "" {
			next = -1
		}
	}
	return next
}
