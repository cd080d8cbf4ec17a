// Package durable measures replicated writes to disk with several libraries. Three members on
// loopback TCP sync every write, each to its own storage. Their state machines only count commands.
package durable

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// The names of the libraries in the tables.
const (
	Ours          = "this library"
	HashicorpWAL  = "hashicorp/raft, raft-wal"
	HashicorpBolt = "hashicorp/raft, raft-boltdb"
	Dragonboat    = "dragonboat"
)

// valueSize is the size of a written value in bytes.
const valueSize = 256

const members = 3

type cluster interface {
	// write returns nil when data is applied on the leader.
	write(ctx context.Context, data []byte) error
	// restart restarts a cluster of one member. The new counter counts the commands that this
	// member applies from then on.
	restart(counter *load.Counter) error
	stop() error
}

// counter counts the commands that a state machine applies.
type counter interface{ Add(data []byte) }

// library is one of the compared libraries. start starts a cluster that keeps its files below dir.
type library struct {
	name  string
	start func(dir string, counters []*load.Counter) (cluster, error)
}

var libraries = []library{
	ourHosts.oneGroup(hostConfig{}),
	{HashicorpWAL, startHashicorp(openWAL)},
	{HashicorpBolt, startHashicorp(openBolt)},
	dragonHosts.oneGroup(hostConfig{}),
}

// Settings describes the settings of the libraries.
func Settings() string {
	return fmt.Sprintf("Durable: package replica with its defaults, snapshots included; "+
		"hashicorp/raft with BatchApplyCh, MaxAppendEntries %d and a LogCache of %d, no snapshots; "+
		"dragonboat with GetSmallMemLogDBConfig, pre-vote and check-quorum, no snapshots", hashicorpBatch, hashicorpCache)
}

// Writes measures writes of 256 bytes by 1, 64 and 512 clients. The members' files are below dir.
func Writes(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) (cases []measure.Case) {
		for _, w := range []struct {
			clients, writes int
			goals           []measure.Goal
		}{
			{1, 1_000, []measure.Goal{{Figure: load.P50, Against: HashicorpWAL, Ratio: 1.25}}},
			{64, 50_000, []measure.Goal{
				{Figure: measure.Throughput, Against: HashicorpWAL, Ratio: 4}, {Figure: measure.Throughput, Against: Dragonboat, Ratio: 2},
			}},
			{512, 150_000, []measure.Goal{
				{Figure: measure.Throughput, Against: HashicorpWAL, Ratio: 4}, {Figure: measure.Throughput, Against: Dragonboat, Ratio: 3},
			}},
		} {
			warmUp, writes := scale.Of(warmUpWrites), max(scale.Of(w.writes), 8)
			c := measure.Case{
				Group: "Durable: a write of 256 B, 3 members on loopback, synced",
				Name:  measure.Count(w.clients, "client", "clients"), Concurrency: w.clients, Goals: w.goals,
			}
			for _, lib := range libraries {
				c.Sides = append(c.Sides, measure.OnDisk(lib.name, dir, func(dir string) (measure.Sample, error) {
					return lib.run(dir, w.clients, warmUp, writes)
				}))
			}
			cases = append(cases, c)
		}
		return cases
	}
}

func (lib library) run(dir string, clients, warmUp, writes int) (measure.Sample, error) {
	least, err := measureFloor(filepath.Join(dir, "floor"))
	if err != nil {
		return measure.Sample{}, err
	}
	counters := make([]*load.Counter, members)
	for i := range counters {
		counters[i] = load.NewCounter(warmUp + writes)
	}
	c, err := lib.start(dir, counters)
	if err != nil {
		return measure.Sample{}, err
	}
	figures, err := writeAll(c, clients, warmUp, writes)
	work, agreeErr := load.Agreed(counters...)
	if err = errors.Join(err, agreeErr, c.stop()); err != nil {
		return measure.Sample{}, err
	}
	if clients == 1 {
		figures = append(figures, least.figures(figures)...)
	}
	return measure.Sample{Work: work, Figures: figures}, nil
}

// warmUpWrites is the number of writes before a measurement. These writes open all connections,
// and let libraries create the files that they reuse.
const warmUpWrites = 240_000

const warmUpClients = 512

// writeAll first makes warmUp unmeasured writes. Then it measures writes by concurrent clients.
func writeAll(c cluster, clients, warmUp, writes int) ([]measure.Figure, error) {
	data := measure.Payloads(warmUp+writes, valueSize)
	write := func(from int) func(context.Context, int, int) error {
		return func(ctx context.Context, _, i int) error { return c.write(ctx, data[from+i]) }
	}
	if _, err := load.Run(min(warmUpClients, warmUp), warmUp, write(0)); err != nil {
		return nil, err
	}
	var figures []measure.Figure
	written := measure.Written()
	costs, err := measure.Cost(writes, func() (err error) {
		figures, err = load.Run(clients, writes, write(warmUp))
		return err
	})
	written = measure.Written() - written
	return append(figures, measure.Find(costs, measure.CPU), measure.Figure{
		Name: writtenPerByte, Value: float64(written) / float64(members*writes*valueSize),
	}), err
}

// writtenPerByte names a figure: the bytes that a member writes to its disk per byte of a value.
const writtenPerByte = "written to disk per byte"
