package sim

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/raft/raft/rafttest/internal/coresim"
	"github.com/raft/raft/rafttest/trace"
)

// Trace implements rafttest.Trace.
func Trace(o Options) (Result, *trace.Trace, error) {
	s, err := newSimulation(o)
	if err != nil {
		return Result{}, nil, err
	}
	t := coresim.StartTracer(s.c)
	r := s.Run()
	info := []trace.Field{
		{Name: "seed", Value: itoa(o.Seed)}, {Name: "virtual time", Value: r.VirtualTime.String()},
		{Name: "actions", Value: itoa(r.Events)}, {Name: "commits", Value: itoa(r.Commits)},
		{Name: "setup", Value: coresim.DescribeSetup(s.c.Setup)}, {Name: "faults", Value: s.faults.describe()},
	}
	return r, t.Finish("seed "+itoa(o.Seed), info), nil
}

// describe lists the faults whose rate is not 0.
func (f *Faults) describe() string {
	var parts []string
	for field, rate := range reflect.ValueOf(*f).Fields() {
		if !rate.IsZero() {
			parts = append(parts, field.Name+" "+describeRate(rate.Interface()))
		}
	}
	return strings.Join(parts, ", ")
}

func describeRate(rate any) string {
	switch r := rate.(type) {
	case time.Duration:
		return r.Round(time.Microsecond).String()
	case float64:
		return fmt.Sprintf("%.3g", r)
	default:
		return fmt.Sprint(r)
	}
}
