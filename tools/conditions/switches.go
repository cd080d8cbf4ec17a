package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// switchSource is added to the package. It needs the package's name, and the number of switches.
const switchSource = `package %s

import ("cmp"; "fmt"; "os"; "strconv"; "sync/atomic")

var (
	switchDropped, _ = strconv.Atoi(cmp.Or(os.Getenv("DROPPED_SWITCH"), "-1"))
	switchNotes, _   = os.OpenFile(os.Getenv("REACHED_SWITCHES"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	switchReached    [%d]atomic.Bool
)

func switchDrops(number int) bool {
	if switchNotes != nil && !switchReached[number].Swap(true) {
		fmt.Fprintln(switchNotes, number)
	}
	return number == switchDropped
}

func switchSync(ofCall, ofError int, call func() error) error {
	if switchDrops(ofCall) {
		return nil
	}
	if err := call(); err != nil && !switchDrops(ofError) {
		return err
	}
	return nil
}
`

// place is a piece of the source that a switch can drop.
type place struct {
	file, text string
	line       int
}

// A finder adds the switches that belong to a node.
type finder func(*editor, ast.Node)

var finders = map[string]finder{"conditions": (*editor).conditions, "syncs": (*editor).syncs, "checks": (*editor).checks}

// editor collects the switches of a file.
type editor struct {
	source   []byte
	file     *token.File
	inserted map[int]string // by offset
	places   []place
}

// addSwitches returns the source of a file with switches, and appends their places to the list.
func addSwitches(name string, find finder, places []place) ([]byte, []place, error) {
	source, err := os.ReadFile(name)
	if err != nil {
		return nil, nil, err
	}
	set := token.NewFileSet()
	file, err := parser.ParseFile(set, name, source, parser.SkipObjectResolution)
	if err != nil {
		return nil, nil, err
	}
	e := &editor{source: source, file: set.File(file.Pos()), inserted: map[int]string{}, places: places}
	for node := range ast.Preorder(file) {
		find(e, node)
	}
	for _, offset := range slices.Backward(slices.Sorted(maps.Keys(e.inserted))) {
		source = slices.Insert(source, offset, []byte(e.inserted[offset])...)
	}
	return source, e.places, nil
}

func (e *editor) text(n ast.Node) string {
	return string(e.source[e.file.Offset(n.Pos()):e.file.Offset(n.End())])
}

// addPlace returns the number of a new switch.
func (e *editor) addPlace(prefix string, n ast.Node) int {
	e.places = append(e.places, place{file: filepath.Base(e.file.Name()), line: e.file.Line(n.Pos()), text: prefix + e.text(n)})
	return len(e.places) - 1
}

// wrap must be called for outer nodes first.
func (e *editor) wrap(before string, n ast.Node, after string) {
	from, to := e.file.Offset(n.Pos()), e.file.Offset(n.End())
	e.inserted[from] += before
	e.inserted[to] = after + e.inserted[to]
}

func (e *editor) conditions(node ast.Node) {
	switches := map[token.Token]string{token.LAND: "(switchDrops(%d) || ", token.LOR: "(!switchDrops(%d) && "}
	b, is := node.(*ast.BinaryExpr)
	if !is || switches[b.Op] == "" {
		return
	}
	for _, operand := range []ast.Expr{b.X, b.Y} {
		if chain, is := operand.(*ast.BinaryExpr); !is || chain.Op != b.Op {
			e.wrap(fmt.Sprintf(switches[b.Op], e.addPlace("", operand)), operand, ")")
		}
	}
}

var (
	syncFunction = regexp.MustCompile(`(^|\.)(Sync|SyncDir|Fsync|Fdatasync|sync|sync[A-Z]\w*)$`)
	syncMethod   = regexp.MustCompile(`\.[Ss]ync$`)
)

// syncs finds the calls of a sync, and the calls and fields that get one as a value.
func (e *editor) syncs(node ast.Node) {
	isMethod := func(x ast.Expr) bool { return syncMethod.MatchString(e.text(x)) }
	begin := func(n ast.Node) string {
		return fmt.Sprintf("switchSync(%d, %d, ", e.addPlace("", n), e.addPlace("the error of ", n))
	}
	switch n := node.(type) {
	case *ast.CallExpr:
		if syncFunction.MatchString(e.text(n.Fun)) || slices.ContainsFunc(n.Args, isMethod) {
			e.wrap(begin(n)+"func() error { return ", n, " })")
		}
	case *ast.KeyValueExpr:
		if isMethod(n.Value) {
			e.wrap("func() error { return "+begin(n), n.Value, ") }")
		}
	}
}

var (
	refusal     = regexp.MustCompile(`(?s)^(return|\S*err =).*(Err|err[A-Z]|errors\.New|[dD]amage|[cC]orrupt|[fF]law|\bfalse\b)|^\S*(bad|fail|damage|[fF]law)|^(break|continue|return \w+\{\})$`)
	passedError = regexp.MustCompile(`^\S*[eE]rr(\(\))? != nil$|errors\.Is\(`)
)

// checks finds the branches that refuse something. It skips those that only pass an error on.
func (e *editor) checks(node ast.Node) {
	switch n := node.(type) {
	case *ast.IfStmt:
		e.reasons(n.Cond, n.Body.List)
	case *ast.SwitchStmt:
		if n.Tag != nil {
			return
		}
		for _, statement := range n.Body.List {
			clause := statement.(*ast.CaseClause)
			for _, condition := range clause.List {
				e.reasons(condition, clause.Body)
			}
		}
	}
}

func (e *editor) reasons(condition ast.Expr, body []ast.Stmt) {
	if !slices.ContainsFunc(body, func(s ast.Stmt) bool { return refusal.MatchString(e.text(s)) }) {
		return
	}
	if b, is := condition.(*ast.BinaryExpr); is && b.Op == token.LOR {
		e.reasons(b.X, body)
		e.reasons(b.Y, body)
	} else if !passedError.MatchString(e.text(condition)) {
		e.wrap("(", condition, fmt.Sprintf(" && !switchDrops(%d))", e.addPlace("", condition)))
	}
}
