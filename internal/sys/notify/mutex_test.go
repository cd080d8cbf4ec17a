package notify

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestMutexLetsTimePassAndKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var all sync.WaitGroup
		var order []int
		began := time.Now()
		for i := range 4 {
			all.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Second)
				order = append(order, i)
			})
			synctest.Wait()
		}
		assert.False(t, m.TryLock())
		all.Wait()
		assert.Equal(t, []int{0, 1, 2, 3}, order)
		assert.Equal(t, 4*time.Second, time.Since(began))
		assert.Panics(t, m.Unlock)
		assert.True(t, m.TryLock())
		assert.False(t, m.TryLock())
	})
}
