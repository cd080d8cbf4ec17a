package calljudge_test

import (
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
)

// The cluster gets calls with surplus arguments. The local file gets the same SQL with the values that are meant.
func TestJudgeSurplusArguments(t *testing.T) {
	forSeeds(t, tier.Size(8, 80), func(s *story) {
		j := newTwins(s)
		habits := []func(){j.sharesNamedArguments, j.skipsNumbers, j.repeatsArguments, j.countsAnew}
		habit := habits[j.IntN(len(habits))]
		for range 15 {
			habit()
			j.query(j.other, everything)
		}
	})
}

func (j *twins) someStatements() string {
	text := j.oneOf(someWrites...)
	for range j.IntN(3) {
		text += ";" + j.oneOf(someWrites...)
	}
	return text
}

// fill replaces each % by a value for the local file, and by a parameter for the cluster.
func fill(text string, next func() (value any, parameter string)) pair[string] {
	texts := pair[string]{text, text}
	for range strings.Count(text, "%") {
		value, parameter := next()
		texts[0] = strings.Replace(texts[0], "%", fmt.Sprint(value), 1)
		texts[1] = strings.Replace(texts[1], "%", parameter, 1)
	}
	return texts
}

func (j *twins) execWith(texts pair[string], args []any) {
	lists := pair[[]any]{nil, args}
	j.both(fmt.Sprint(texts[1], args), func(i int) (any, error) { return nil, try(soon(j.t), j.pool[i], texts[i], lists[i]...) })
}

func (j *twins) sharesNamedArguments() {
	var args []any
	for _, i := range j.Perm(5) {
		args = append(args, sql.Named(fmt.Sprint("p", i), j.IntN(9)))
	}
	j.execWith(fill(j.oneOf(j.someStatements(), j.literal(someWrites)), func() (any, string) {
		arg := args[j.IntN(len(args))].(sql.NamedArg)
		return arg.Value, j.oneOf(":", "@", "$") + arg.Name
	}), args)
}

func (j *twins) skipsNumbers() {
	var args []any
	sign := j.oneOf("$", "?")
	texts := fill(j.someStatements(), func() (any, string) {
		for range 1 + j.IntN(2) {
			args = append(args, j.IntN(9))
		}
		return args[len(args)-1], fmt.Sprint(sign, len(args))
	})
	j.execWith(texts, args)
}

// withOwnArguments returns statements that each count from 1, and have the same values. The first one has them all.
func (j *twins) withOwnArguments() (texts pair[string], args []any) {
	values, sign := j.Perm(9), j.oneOf("$", "?")
	all := strings.Split(j.oneOf(someWrites...)+";"+j.someStatements(), ";")
	slices.SortFunc(all, func(a, b string) int { return strings.Count(b, "%") - strings.Count(a, "%") })
	for _, text := range all {
		n := 0
		next := fill(text+";", func() (any, string) {
			args = append(args, values[n])
			n++
			return values[n-1], fmt.Sprint(sign, n)
		})
		texts = pair[string]{texts[0] + next[0], texts[1] + next[1]}
	}
	return texts, args
}

func (j *twins) repeatsArguments() { j.execWith(j.withOwnArguments()) }

// countsAnew gives $1 another value in one of the statements. The call has two meanings, so none of it may run.
func (j *twins) countsAnew() {
	texts, args := j.withOwnArguments()
	second := 1 + slices.Index(args[1:], args[0])
	args[second*j.IntN(2)] = 9
	require.ErrorContains(j.t, try(soon(j.t), j.pool[1], texts[1], args...), "argument", "%s %v", texts[1], args)
}
