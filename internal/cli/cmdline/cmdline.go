// Package cmdline reads command lines as people type them, for raftctl and the key-value store.
package cmdline

import (
	"errors"
	"flag"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"time"
	"unicode"
)

// Parse parses flags at any position before --, and returns the other arguments.
func Parse(set *flag.FlagSet, args []string) (rest []string, err error) {
	for {
		if err := set.Parse(args); err != nil {
			return nil, err
		}
		behind := set.Args()
		if len(behind) == 0 {
			return rest, nil
		}
		if parsed := len(args) - len(behind); parsed > 0 && args[parsed-1] == "--" {
			return append(rest, behind...), nil
		}
		rest, args = append(rest, behind[0]), behind[1:]
	}
}

// Items splits a list at commas, semicolons and white space.
func Items(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ';' || unicode.IsSpace(r) })
}

// DurationVar is like FlagSet.DurationVar, which says only "parse error" if the unit is missing.
func DurationVar(set *flag.FlagSet, to *time.Duration, name string, standard time.Duration) {
	*to = standard
	set.Func(name, "", func(text string) error { return setDuration(to, text) })
}

// PositiveDuration returns the parser of a flag that sets a duration above zero, for FlagSet.Func.
func PositiveDuration(to *time.Duration) func(string) error {
	return func(text string) error {
		if setDuration(to, text) != nil || *to <= 0 {
			return errors.New("expected a positive number and a unit, such as 90s or 5m")
		}
		return nil
	}
}

func setDuration(to *time.Duration, text string) (err error) {
	if *to, err = time.ParseDuration(text); err != nil {
		return errors.New("want a duration, such as 90s or 5m")
	}
	return nil
}

// IsTerminal reports whether a stream is a terminal, or another character device than /dev/null.
func IsTerminal(stream any) bool {
	f, ok := stream.(interface{ Stat() (fs.FileInfo, error) })
	if !ok {
		return false
	}
	info, err := f.Stat()
	if err != nil || info.Mode()&fs.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull) // cron and systemd pass this device
	// On Windows, all devices look like the same file.
	return err != nil || runtime.GOOS == "windows" || !os.SameFile(info, null)
}
