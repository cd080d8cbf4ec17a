package driver

import (
	"database/sql/driver"
	"fmt"
	"reflect"
	"slices"
)

// An argument without a parameter is ordinary: programs share one list among statements, and skip numbers. It is
// refused only if it shows that the program has meant other values than those that are bound.

// use says that a parameter takes an argument by its position.
type use struct {
	statement int
	at        int // in binding.listed, or -1 for a skipped number
}

// binding describes a call that leaves arguments unused.
type binding struct {
	args []driver.NamedValue
	// listed are the indexes of the arguments that count by their position.
	listed []int
	uses   []use
}

// checkSurplus takes the index of the argument for each parameter of a script, or -1.
func checkSurplus(script []statement, args []driver.NamedValue, taken []int) error {
	if len(script) == 0 {
		return nil
	}
	needed := len(taken)
	for _, at := range taken {
		needed = max(needed, at+1)
	}
	if len(args) > needed && args[len(args)-1].Name == "" {
		return fmt.Errorf("raftsql: %d arguments for %d parameters: none takes argument %d", len(args), len(taken), len(args))
	}
	byName := takenByName(script, args, taken)
	for _, arg := range args {
		if at, used := byName[arg.Name]; used && !reflect.DeepEqual(args[at].Value, arg.Value) {
			return fmt.Errorf("raftsql: the argument %q has two different values: give them different names", arg.Name)
		}
	}
	return newBinding(script, args, taken, byName).check()
}

func takenByName(script []statement, args []driver.NamedValue, taken []int) map[string]int {
	byName := map[string]int{}
	for _, s := range script {
		for i, name := range s.parameters {
			if len(name) > 1 && args[taken[i]].Name == name[1:] {
				byName[name[1:]] = taken[i]
			}
		}
		taken = taken[len(s.parameters):]
	}
	return byName
}

func newBinding(script []statement, args []driver.NamedValue, taken []int, byName map[string]int) binding {
	hasParameter := func(at int) bool {
		_, has := byName[args[at].Name]
		return has
	}
	namesAreLabels := slices.ContainsFunc(taken, func(at int) bool { return at >= 0 && args[at].Name != "" && !hasParameter(at) })
	b := binding{args: args}
	for at, arg := range args {
		if arg.Name == "" || namesAreLabels && !hasParameter(at) {
			b.listed = append(b.listed, at)
		}
	}
	for n, s := range script {
		for _, at := range taken[:len(s.parameters)] {
			if place, isListed := slices.BinarySearch(b.listed, at); isListed {
				b.uses = append(b.uses, use{statement: n, at: place})
			} else if at < 0 {
				b.uses = append(b.uses, use{statement: n, at: -1})
			}
		}
		taken = taken[len(s.parameters):]
	}
	return b
}

func (b binding) arg(place int) driver.NamedValue { return b.args[b.listed[place]] }

func (b binding) check() error {
	users := make([]int, len(b.listed))
	shared, label := false, ""
	for _, u := range b.uses {
		if u.at >= 0 {
			users[u.at]++
			shared = shared || users[u.at] > 1 && u.statement > 0
			label = max(label, b.arg(u.at).Name)
		}
	}
	unused := slices.Index(users, 0)
	if unused < 0 {
		return nil
	}
	number := b.listed[unused] + 1
	if label != "" && b.arg(unused).Name == "" && unused >= len(b.uses) {
		return fmt.Errorf("raftsql: no parameter takes argument %d, because the argument %q is in its place: put named arguments last", number, label)
	}
	mayCountAnew := shared && (users[len(users)-1] == 0 || len(b.listed) >= len(b.uses))
	if mayCountAnew && !b.agreesInOrder() && !b.agreesByNumber() {
		return fmt.Errorf("raftsql: no parameter takes argument %d of %d: $1 and ?1 mean the first argument in all statements of a call", number, len(b.args))
	}
	return nil
}

// agreesInOrder reports whether the values would be the same if each parameter took the next argument.
func (b binding) agreesInOrder() bool {
	for next, u := range b.uses {
		if u.at >= 0 && next < len(b.listed) && !b.equal(u.at, next) {
			return false
		}
	}
	return true
}

// agreesByNumber reports whether the values would be the same if each statement counted from its own first argument.
func (b binding) agreesByNumber() bool {
	statement, first, end := 0, 0, 0
	for _, u := range b.uses {
		if u.statement != statement {
			statement, first = u.statement, end
		}
		end = max(end, first+u.at+1)
		if end > len(b.listed) || u.at >= 0 && !b.equal(u.at, first+u.at) {
			return false
		}
	}
	return true
}

func (b binding) equal(i, j int) bool { return reflect.DeepEqual(b.arg(i).Value, b.arg(j).Value) }
