package main

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/raft/raft/rafttest"
)

// typicalRates has a fallback rate for each fault. A fault that the user turns on without a rate
// gets a rate drawn from the seed. That rate may be 0, and is then replaced by the fallback rate.
var typicalRates = rafttest.Faults{
	Drop: 0.1, Duplicate: 0.05, Reorder: 0.1, Late: 0.01,
	Delay: 5 * time.Millisecond, Uneven: true, SnapshotLoss: 0.2, Partition: 1, Flap: 1,
	Crash: 1, CrashLoop: 0.3, CrashAll: 0.3, CrashMidway: 0.01, Pause: 1, OtherOptions: 0.3,
	SlowDisk: 10 * time.Millisecond, SlowApply: 10 * time.Millisecond, SlowRead: 30 * time.Millisecond,
	ReadError: 0.05, WriteError: 0.3, LoseDisk: 0.2, CorruptDisk: 0.2,
	Drift: 0.1, Burst: 1, Starve: 1, TickPairs: 0.5,
	Change: 5, Transfer: 2, Compact: 5, Poke: 1, DropEpoch: true,
}

// faultChoice is the value of the flag -faults: which faults happen. Without the flag, the seed
// decides.
type faultChoice struct {
	text string
	// only: all faults are off, except those that are turned on in switches.
	only     bool
	switches []faultSwitch
}

// faultSwitch turns one fault off or on, or sets its rate.
type faultSwitch struct {
	field int // the index of a field of rafttest.Faults
	off   bool
	rate  reflect.Value // the zero Value if no rate is given
}

func (c *faultChoice) String() string { return c.text }

func (c *faultChoice) Set(text string) error {
	chosen := faultChoice{text: text}
	for word := range strings.SplitSeq(text, ",") {
		word = strings.TrimSpace(word)
		if word == "none" {
			chosen.only = true
			continue
		}
		s, err := parseSwitch(word)
		if err != nil {
			return err
		}
		chosen.switches = append(chosen.switches, s)
		chosen.only = chosen.only || (!s.off && !s.rate.IsValid())
	}
	*c = chosen
	return nil
}

func parseSwitch(word string) (faultSwitch, error) {
	name, off := strings.CutPrefix(word, "-")
	name, rate, hasRate := strings.Cut(name, "=")
	field := slices.Index(fieldNames[rafttest.Faults](), name)
	switch {
	case field < 0:
		return faultSwitch{}, fmt.Errorf("there is no fault %q; there are %s", name, strings.Join(fieldNames[rafttest.Faults](), " "))
	case off && hasRate:
		return faultSwitch{}, fmt.Errorf("%q turns a fault off and also gives it a rate: remove the - or the rate", word)
	case !hasRate:
		return faultSwitch{field: field, off: off}, nil
	}
	var faults rafttest.Faults
	value, err := parseRate(rate, reflect.TypeFor[rafttest.Faults]().Field(field).Type)
	if err == nil {
		reflect.ValueOf(&faults).Elem().Field(field).Set(value)
		err = faults.Validate()
	}
	if wrong, ok := errors.AsType[*rafttest.OptionError](err); ok {
		return faultSwitch{}, fmt.Errorf("%s: %s", name, wrong.Reason)
	}
	if err != nil {
		return faultSwitch{}, fmt.Errorf("%s: %w", name, err)
	}
	return faultSwitch{field: field, rate: value}, nil
}

func parseRate(text string, t reflect.Type) (reflect.Value, error) {
	switch t {
	case reflect.TypeFor[time.Duration]():
		d, err := time.ParseDuration(text)
		if err != nil {
			return reflect.Value{}, fmt.Errorf("%q is not a duration, such as 20ms", text)
		}
		return reflect.ValueOf(d), nil
	case reflect.TypeFor[float64]():
		rate, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return reflect.Value{}, fmt.Errorf("%q is not a rate, such as 0.3", text)
		}
		return reflect.ValueOf(rate), nil
	default:
		return reflect.Value{}, errors.New("this fault is either on or off, and accepts no rate")
	}
}

// fieldNames returns the names of the fields of T as flags spell them: crash-loop for CrashLoop.
func fieldNames[T any]() (names []string) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		names = append(names, flagName(f.Name))
	}
	return names
}

// flagName turns CrashLoop into crash-loop.
func flagName(field string) string {
	var b strings.Builder
	for i, r := range field {
		if unicode.IsUpper(r) && i > 0 {
			b.WriteByte('-')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

// faults returns the faults for a run with this seed. If the user gave no -faults flag, it returns
// nil, which makes the simulator draw all faults from the seed.
func (c *faultChoice) faults(seed uint64) *rafttest.Faults {
	if c.text == "" {
		return nil
	}
	drawn := rafttest.DrawFaults(seed)
	res := *drawn
	if c.only {
		res = rafttest.Faults{}
	}
	to := reflect.ValueOf(&res).Elem()
	for _, s := range c.switches {
		field := to.Field(s.field)
		switch {
		case s.off:
			field.SetZero()
		case s.rate.IsValid():
			field.Set(s.rate)
		default:
			field.Set(reflect.ValueOf(*drawn).Field(s.field))
			if field.IsZero() {
				field.Set(reflect.ValueOf(typicalRates).Field(s.field))
			}
		}
	}
	return &res
}
