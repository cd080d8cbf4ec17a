package durable

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/raft/raft/compare/internal/load"
	"github.com/raft/raft/compare/internal/measure"
)

// overFloor names a figure: the median time of a write, divided by floor.sync + floor.roundTrip.
const overFloor = "p50 over one sync and one round trip"

// overMajority names a figure: the median write time, divided by floor.majority + floor.roundTrip.
const overMajority = "p50 over a majority of syncs and one round trip"

// floor holds the times that the parts of a durable write take without a Raft library.
type floor struct {
	sync      time.Duration // the time to write and sync one file
	majority  time.Duration // the time until a majority has synced, if all members begin together on one disk
	roundTrip time.Duration // the time of a round trip over loopback TCP
}

// floorSamples is how many times each duration in a floor is measured. The floor holds the medians.
const floorSamples = 100

func measureFloor(name string) (f floor, err error) {
	if f.sync, err = measureSyncs(name, 1); err != nil {
		return f, err
	}
	if f.majority, err = measureSyncs(name, members); err != nil {
		return f, err
	}
	f.roundTrip, err = measureRoundTrip()
	return f, err
}

func (f floor) figures(measured []measure.Figure) []measure.Figure {
	least := float64(f.sync+f.roundTrip) / float64(time.Microsecond)
	shared := float64(f.majority+f.roundTrip) / float64(time.Microsecond)
	p50 := measure.Find(measured, load.P50).Value
	return []measure.Figure{
		{Name: "one sync and one round trip", Unit: "µs", Value: least},
		{Name: overFloor, Value: p50 / least},
		{Name: overMajority, Value: p50 / shared},
	}
}

// measureSyncs writes and syncs several files at once. It returns the median time until a majority
// of the files is synced.
func measureSyncs(name string, count int) (median time.Duration, err error) {
	files := make([]*os.File, count)
	for i := range files {
		if files[i], err = os.Create(name + strconv.Itoa(i)); err != nil {
			return 0, err
		}
		defer func() { err = errors.Join(err, files[i].Close(), os.Remove(files[i].Name())) }()
	}
	block := measure.Payloads(1, valueSize)[0]
	var others sync.WaitGroup
	return medianOf(floorSamples, func() error {
		synced := make(chan error, count)
		for _, file := range files {
			others.Go(func() {
				_, err := file.Write(block)
				synced <- errors.Join(err, file.Sync())
			})
		}
		for range count/2 + 1 {
			if err := <-synced; err != nil {
				return err
			}
		}
		return nil
	}, others.Wait)
}

func measureRoundTrip() (median time.Duration, err error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, listener.Close()) }()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = io.Copy(conn, conn) // until the other side closes the connection
			_ = conn.Close()
		}
	}()
	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, conn.Close()) }()
	message := measure.Payloads(1, valueSize)[0]
	return medianOf(floorSamples, func() error {
		if _, err := conn.Write(message); err != nil {
			return err
		}
		_, err := io.ReadFull(conn, message)
		return err
	}, func() {})
}

// medianOf returns the median time of n calls of f. After each call of f, it calls the function
// rest, which is not timed.
func medianOf(n int, f func() error, rest func()) (time.Duration, error) {
	took := make([]time.Duration, n)
	for i := range took {
		start := time.Now()
		err := f()
		took[i] = time.Since(start)
		rest()
		if err != nil {
			return 0, err
		}
	}
	slices.Sort(took)
	return took[n/2], nil
}
