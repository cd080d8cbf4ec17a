// Package nodes measures clusters of three Nodes, of this library and of go.etcd.io/raft/v3, in real
// time. The members are in one process, and keep their logs in memory. Their links and disks only sleep.
package nodes

import (
	"fmt"
	"time"

	"github.com/raft/raft/compare/internal/measure"
)

// The names of the libraries in the tables.
const (
	ours        = "this library"
	etcdSame    = "etcd raft"
	etcdSmall   = "etcd raft, one entry in flight"
	etcdWide    = "etcd raft, window of 4,096"
	etcdBatched = "etcd raft, batched by its caller"
)

// limits are the bytes of one append, and the bytes and the number of all unacknowledged appends to a follower.
type limits struct {
	append, window uint64
	messages       int
}

// ourLimits are the defaults of this library.
var ourLimits = limits{append: 1 << 20, window: 16 << 20, messages: 256}

var starters = map[string]starter{
	ours:     startOurs,
	etcdSame: ourLimits.startEtcd,
	// etcd's raft reads a whole window at once. So a slow disk stalls it least if that is one entry.
	etcdSmall: limits{append: 1, window: 1, messages: ourLimits.messages}.startEtcd,
	// This is twice the writes of a round trip on the long link, and a larger window gains nothing.
	etcdWide:    limits{append: ourLimits.append, window: ourLimits.window, messages: 4096}.startEtcd,
	etcdBatched: startEtcdBatched,
}

// Settings describes the settings of the libraries.
func Settings() string {
	return fmt.Sprintf("Nodes: both with pre-vote, check-quorum, elections after 10 ticks, appends of %d MiB, and %d appends or "+
		"%d MiB in flight unless noted; this library with BackgroundFetch on slow disks", ourLimits.append>>20, ourLimits.messages, ourLimits.window>>20)
}

func sides(run func(starter, measure.Scale) (measure.Sample, error), scale measure.Scale, libraries ...string) (all []measure.Side) {
	for _, name := range libraries {
		all = append(all, measure.Side{Library: name, Run: func() (measure.Sample, error) { return run(starters[name], scale) }})
	}
	return all
}

func milliseconds(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func timeFigure(name string, d time.Duration) measure.Figure {
	return measure.Figure{Name: name, Unit: "ms", Value: milliseconds(d)}
}

func shareFigure(name string, part, whole int) measure.Figure {
	return measure.Figure{Name: name, Unit: "%", Value: 100 * float64(part) / float64(whole)}
}
