package durable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

const (
	// logSize is the size in bytes of the log with which a member is restarted.
	logSize = 1 << 30
	// logWriters is the number of clients that write the log. logValue is the size of each value.
	logWriters, logValue = 64, 4096
)

// Restarts measures how long a single member takes to apply its whole log again after a restart.
func Restarts(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) []measure.Case {
		writes := max(scale.Of(logSize/logValue), logWriters)
		c := measure.Case{Group: "Restart: until everything is applied again", Name: fmt.Sprintf("a log of %d MiB", writes*logValue>>20)}
		wholeLog := hostConfig{SnapshotBytes: math.MaxInt64}
		for _, lib := range []library{
			ourHosts.oneGroup(wholeLog), {HashicorpWAL, startHashicorp(openWAL)}, dragonHosts.oneGroup(wholeLog),
		} {
			c.Sides = append(c.Sides, measure.OnDisk(lib.name, dir, func(dir string) (measure.Sample, error) {
				return lib.restart(dir, writes)
			}))
		}
		return []measure.Case{c}
	}
}

func (lib library) restart(dir string, writes int) (_ measure.Sample, err error) {
	before, after := load.NewCounter(writes), load.NewCounter(writes)
	c, err := lib.start(dir, []*load.Counter{before})
	if err != nil {
		return measure.Sample{}, err
	}
	defer func() { err = errors.Join(err, c.stop()) }()
	// Each write gets its own copy of the value, because a library may keep the bytes in memory.
	values := measure.Payloads(logWriters, logValue)
	_, err = load.Run(logWriters, writes, func(ctx context.Context, client, _ int) error {
		return c.write(ctx, append([]byte(nil), values[client]...))
	})
	if err != nil {
		return measure.Sample{}, err
	}
	begun := time.Now()
	if err := c.restart(after); err != nil {
		return measure.Sample{}, err
	}
	work, err := load.Agreed(before, after)
	took := time.Since(begun)
	if err != nil {
		return measure.Sample{}, err
	}
	reading, err := readAll(dir)
	return measure.Sample{Work: work, Figures: []measure.Figure{
		{Name: "duration", Unit: "ms", Value: float64(took.Milliseconds())},
		{Name: "reading its files", Unit: "ms", Value: float64(reading.Milliseconds())},
	}}, err
}

// readAll returns the time for reading all files below dir.
func readAll(dir string) (time.Duration, error) {
	begun := time.Now()
	buffer := make([]byte, 1<<20)
	err := filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		_, err = io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{f}, buffer)
		return errors.Join(err, f.Close())
	})
	return time.Since(begun), err
}
