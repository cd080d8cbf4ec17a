package runner

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// With the race detector, the plain variable shows whether the lock excludes and orders.
func TestStateLockExcludesReadersThatGiveUp(t *testing.T) {
	var l stateLock
	var readers sync.WaitGroup
	var finished atomic.Bool
	halves := [2]int{}
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	for _, ctx := range []context.Context{t.Context(), t.Context(), impatient, impatient} {
		readers.Go(func() {
			for !finished.Load() {
				if l.rLockBefore(ctx, nil) {
					assert.Equal(t, halves[0], halves[1])
					l.rUnlock()
				}
				runtime.Gosched()
			}
		})
	}
	for range 20_000 {
		l.lock()
		halves[0]++
		runtime.Gosched()
		halves[1]++
		l.unlock()
	}
	finished.Store(true)
	readers.Wait()
	assert.Zero(t, l.state.Load())
}

func TestStateLockLetsReadersInBetweenTwoWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l stateLock
		l.lock()
		read := false
		go func() {
			if l.rLockBefore(t.Context(), nil) {
				defer l.rUnlock()
				read = true
			}
		}()
		synctest.Wait()
		l.unlock()
		l.lock()
		require.True(t, read)
	})
}

// The writer may leave between a reader's decision to give up and its leaving the queue. Then the
// reader has the lock, and must know it.
func TestStateLockAdmitsReaderThatGivesUpTooLate(t *testing.T) {
	var l stateLock
	l.lock()
	early, late := l.queue(), l.queue()
	require.True(t, l.leaveQueue(early))
	l.unlock()
	require.False(t, l.leaveQueue(late))
	require.EqualValues(t, 1, l.state.Load())
	require.Nil(t, l.queue(), "there is no writer to wait for")
}

func TestStateLockWriterWaitsForLastReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l stateLock
		var writes atomic.Bool
		for range 2 {
			require.True(t, l.rLockBefore(t.Context(), nil))
		}
		go func() { l.lock(); writes.Store(true) }()
		synctest.Wait()
		impatient, cancel := context.WithCancel(t.Context())
		cancel()
		require.False(t, l.rLockBefore(impatient, nil), "new readers do not overtake the writer")
		for range 2 {
			synctest.Wait()
			require.False(t, writes.Load())
			l.rUnlock()
		}
		synctest.Wait()
		require.True(t, writes.Load())
	})
}
