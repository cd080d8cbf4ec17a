package load

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRunDividesRequestsAmongClients(t *testing.T) {
	var mu sync.Mutex
	done := map[int]int{}
	figures, err := Run(3, 10, func(_ context.Context, client, i int) error {
		mu.Lock()
		defer mu.Unlock()
		done[i] = client
		return nil
	})
	require.NoError(t, err)
	require.Len(t, done, 10)
	for i, client := range done {
		assert.Equal(t, i%3, client)
	}
	assert.Len(t, figures, 3)
}

func TestRunEndsWithFailedRequest(t *testing.T) {
	broken := errors.New("broken")
	_, err := Run(2, 10, func(context.Context, int, int) error { return broken })
	assert.ErrorIs(t, err, broken)
}

func TestPercentiles(t *testing.T) {
	var sorted []time.Duration
	for i := range 200 {
		sorted = append(sorted, time.Duration(i+1)*time.Microsecond)
	}
	assert.Equal(t, 100*time.Microsecond, Percentile(sorted, 50))
	assert.Equal(t, 198*time.Microsecond, Percentile(sorted, 99))
	assert.Equal(t, 200*time.Microsecond, Percentile(sorted, 99.9))
	assert.Equal(t, 1*time.Microsecond, Percentile(sorted[:1], 99))
}

func TestAgreedIgnoresCommandOrder(t *testing.T) {
	a, b := NewCounter(2), NewCounter(2)
	a.Add([]byte("1"))
	a.Add([]byte("2"))
	b.Add([]byte("2"))
	b.Add([]byte("1"))
	_, err := Agreed(a, b)
	assert.NoError(t, err)
}

func TestFreeAddresses(t *testing.T) {
	var addresses []string
	for range 100 {
		more, err := FreeAddresses(3)
		require.NoError(t, err)
		addresses = append(addresses, more...)
	}
	for _, a := range addresses {
		listener, err := net.Listen("tcp", a)
		require.NoError(t, err)
		defer listener.Close()
	}
}
