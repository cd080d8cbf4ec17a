// Package store measures replicated key-value stores with their clients: raftexample over HTTP,
// etcd over gRPC. Three members, each in a process of its own, sync every write. The clients run in
// this process, and all use the leader.
package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/raft/raft/compare/internal/child"
	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// The names of the stores in the tables.
const (
	Ours = "this library"
	Etcd = "etcd"
	// EtcdBatched is etcd with clients that combine their operations.
	EtcdBatched = "etcd, batched by its caller"
)

const (
	members   = 3
	valueSize = 256
	// sharing is the number of callers that share a connection to etcd, or a client.Client of our
	// store. etcd's documentation uses 10 in its benchmarks, but here etcd is faster with more.
	sharing = 64
	// writeBuffer is the size of our members' write buffers. It is larger than the default, as
	// raftexample/storage recommends for members that write all the time.
	writeBuffer = 64 << 20
	keysToRead  = 1024
)

// cluster is a cluster of three members, with connections from the clients to the leader.
type cluster interface {
	put(ctx context.Context, client int, key string, value []byte) error
	// get reads linearizably.
	get(ctx context.Context, client int, key string) ([]byte, error)
	// each calls visit for every stored value.
	each(ctx context.Context, visit func(value []byte)) error
	// used returns the usage of the members' processes.
	used(ctx context.Context) (child.Usage, error)
	stop() error
}

type product struct {
	name  string
	start func(dir string, clients int) (cluster, error)
}

var products = []product{{Ours, startOurs}, {Etcd, startEtcd}, {EtcdBatched, startEtcdBatched}}

// Settings describes the settings of the stores.
func Settings() string {
	return fmt.Sprintf("Store: %d clients share one of either library, all of them at the leader; "+
		"this library with write buffers of %d MiB, and AtMostOnce; etcd with BackendBatchInterval 1 s and BackendBatchLimit 100,000, "+
		"batched in transactions of at most %d operations", sharing, writeBuffer>>20, maxTxnOps)
}

// Requests measures writes of 256 bytes to different keys, and linearizable reads.
// The members keep their files below dir.
func Requests(dir string) func(measure.Scale) []measure.Case {
	return func(scale measure.Scale) (cases []measure.Case) {
		for _, kind := range []struct {
			name              string
			run               func(c cluster, clients, requests int) (measure.Sample, error)
			clients, requests int
		}{
			{"writes", writes, 64, 20_000},
			{"reads", reads, 512, 50_000},
		} {
			name := kind.name + ", " + measure.Count(kind.clients, "client", "clients")
			cases = append(cases, measure.Case{
				Group:     "Store: one request with a value of 256 B through the client protocol, 3 members with a process each, synced",
				Name:      name,
				Sides:     productSides(dir, kind.clients, max(scale.Of(kind.requests), 8), kind.run),
				Headlines: []measure.Headline{{Figure: measure.Throughput, Text: "the key-value store: " + name}},
			})
		}
		return cases
	}
}

// productSides returns a Side for each product, which does the work in a directory below dir.
func productSides(dir string, clients, requests int, work func(cluster, int, int) (measure.Sample, error)) (sides []measure.Side) {
	for _, p := range products {
		side := measure.OnDisk(p.name, dir, func(dir string) (measure.Sample, error) {
			return p.run(dir, clients, requests, work)
		})
		sides = append(sides, side)
	}
	return sides
}

func (p product) run(dir string, clients, requests int, work func(cluster, int, int) (measure.Sample, error)) (measure.Sample, error) {
	c, err := p.start(dir, clients)
	if err != nil {
		return measure.Sample{}, err
	}
	sample, err := work(c, clients, requests)
	return sample, errors.Join(err, c.stop())
}

// timed is load.Run with one more figure: the processor time of the members for a request.
func timed(c cluster, clients, requests int, request func(context.Context, int, int) error) ([]measure.Figure, error) {
	before, err := c.used(context.Background())
	if err != nil {
		return nil, err
	}
	figures, err := load.Run(clients, requests, request)
	if err != nil {
		return nil, err
	}
	after, err := c.used(context.Background())
	return append(figures, measure.Figure{
		Name: "processor time, all members", Unit: "µs", Value: float64(after.ProcessorTime-before.ProcessorTime) / 1e3 / float64(requests),
	}), err
}

func key(i int) string { return fmt.Sprintf("key-%08d", i) }

// writes measures write requests, after a few unmeasured ones that open the connections. The Work in
// the result describes the final content of the store.
func writes(c cluster, clients, requests int) (measure.Sample, error) {
	warmUp := min(clients, requests)
	values := measure.Payloads(warmUp+requests, valueSize)
	put := func(from int) func(context.Context, int, int) error {
		return func(ctx context.Context, client, i int) error {
			return c.put(ctx, client, key(from+i), values[from+i])
		}
	}
	if _, err := load.Run(clients, warmUp, put(0)); err != nil {
		return measure.Sample{}, err
	}
	figures, err := timed(c, clients, requests, put(warmUp))
	if err != nil {
		return measure.Sample{}, err
	}
	var work measure.Work
	ctx, cancel := context.WithTimeout(context.Background(), load.Patience)
	defer cancel()
	err = c.each(ctx, func(value []byte) { work.Add(value) })
	if err == nil && work.Done != uint64(warmUp+requests) {
		err = fmt.Errorf("%d of %d keys are there", work.Done, warmUp+requests)
	}
	return measure.Sample{Work: work, Figures: figures}, err
}

// reads writes the keys, measures reads, and compares the read values with the written ones.
func reads(c cluster, clients, requests int) (measure.Sample, error) {
	keys := min(keysToRead, requests)
	values := measure.Payloads(keys, valueSize)
	_, err := load.Run(min(clients, 64), keys, func(ctx context.Context, client, i int) error {
		return c.put(ctx, client, key(i), values[i])
	})
	if err != nil {
		return measure.Sample{}, err
	}
	get := func(ctx context.Context, client, i int) error {
		got, err := c.get(ctx, client, key(i%keys))
		if err == nil && !bytes.Equal(got, values[i%keys]) {
			err = fmt.Errorf("%s holds %x", key(i%keys), got)
		}
		return err
	}
	if _, err := load.Run(clients, min(clients, requests), get); err != nil {
		return measure.Sample{}, err
	}
	figures, err := timed(c, clients, requests, get)
	return measure.Sample{Work: measure.Work{Done: uint64(requests), Bytes: uint64(requests) * valueSize}, Figures: figures}, err
}
