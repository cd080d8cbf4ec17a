package measure

import (
	"errors"
	"os"
)

// OnDisk returns a Side whose Run creates a temporary directory below parent, passes it to the
// function run, and then removes it.
func OnDisk(library, parent string, run func(dir string) (Sample, error)) Side {
	return Side{Library: library, Run: func() (Sample, error) {
		dir, err := os.MkdirTemp(parent, "compare-")
		if err != nil {
			return Sample{}, err
		}
		sample, err := run(dir)
		return sample, errors.Join(err, os.RemoveAll(dir))
	}}
}
