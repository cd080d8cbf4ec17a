package rafttest

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/internal/explore"
	"github.com/raft/raft/rafttest/internal/schedule"
	"github.com/raft/raft/rafttest/internal/sim"
)

// filled returns a T in which no exported field is zero, unless it is a function.
func filled[T any]() *T {
	value := new(T)
	fill(reflect.ValueOf(value).Elem())
	return value
}

func fill(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.String:
		v.SetString("a")
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			fill(field)
		}
	}
}

// The compiler checks the mirrored types that convert directly. These are copied field by field.
func TestMirroredTypesCopyEachField(t *testing.T) {
	for _, tt := range []struct{ from, to any }{
		{filled[sim.Result](), resultOf(*filled[sim.Result]())},
		{filled[schedule.Outcome](), outcomeOf(*filled[schedule.Outcome]())},
		{filled[coresim.Violation](), violationOf(filled[coresim.Violation]())},
		{filled[explore.Model](), modelOf(*filled[explore.Model]())},
		{filled[explore.Exploration](), explorationOf(*filled[explore.Exploration]())},
		{filled[Options](), filled[Options]().internal()},
		{filled[Violation](), filled[Violation]().internal()},
		{filled[Schedule](), filled[Schedule]().internal()},
		{filled[Model](), filled[Model]().internal()},
		{filled[Exploration](), filled[Exploration]().internal()},
	} {
		from, to := reflect.ValueOf(tt.from).Elem(), reflect.Indirect(reflect.ValueOf(tt.to))
		for field, value := range from.Fields() {
			if !value.IsZero() {
				copied := to.FieldByName(field.Name)
				assert.True(t, copied.IsValid() && !copied.IsZero(), "%v.%s", from.Type(), field.Name)
			}
		}
	}
}

func TestScheduleKeepsItsTextAndFollowsItsFields(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader("raft schedule 1\nmembers: 3\nfair: true\nimpaired: 2 deaf\n\ntimeout 1\n"))
	require.NoError(t, err)
	assert.Equal(t, 1, s.Len())
	assert.True(t, s.Fair)
	s.Setup.Members = 5
	assert.Contains(t, s.String(), "members: 5\n")
	assert.Contains(t, s.String(), "impaired: 2 deaf\n")
	again, err := ParseSchedule(strings.NewReader(s.String()))
	require.NoError(t, err)
	assert.Equal(t, s, again)
	assert.Same(t, s, s.Shrink(t.Context(), nil), "the schedule breaks no rule")
}

// The simulator runs clusters with random faults, and checks the rules of the protocol. Among the tests of the
// core, this one would make go test compile all packages below rafttest and replica a second time.
func TestClusterWithRandomFaults(t *testing.T) {
	Check(t, Options{Duration: 2 * time.Second}, tier.Size(20, 100))
}
