package main

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Each writer counts up. Its readers must see each acknowledged count, while the database grows and moves in memory.
func TestBoltServesConcurrentReaders(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		require.IsType(c, &boltState{}, c.members[1].state)
		valueFor := func(count int) string { return strconv.Itoa(count) + strings.Repeat(" ", 200*count) }
		var clients sync.WaitGroup
		for writer := range uint64(8) {
			clients.Go(func() {
				key := fmt.Sprint("count", writer)
				var results [][]byte
				for count := range 30 {
					previous, err := c.members[1+writer%3].write(c.Context(), []byte(key+"="+valueFor(count)))
					assert.NoError(c, err)
					results = append(results, previous)
					for _, m := range c.members {
						clients.Go(func() {
							value, err := m.read(c.Context(), []byte(key))
							assert.NoError(c, err)
							seen, err := strconv.Atoi(strings.TrimSpace(string(value)))
							assert.NoError(c, err)
							assert.GreaterOrEqual(c, seen, count)
							assert.Equal(c, valueFor(seen), string(value))
						})
					}
				}
				for count, previous := range results[1:] {
					assert.Equal(c, valueFor(count), string(previous), "later commands must not change a result")
				}
			})
		}
		clients.Wait()
	})
}

func TestBoltSurvivesKeysThatItCannotStore(t *testing.T) {
	withCluster(t, variant{}, func(c *cluster) {
		c.mustWrite(1, "", "empty key")
		require.Equal(c, "empty key", c.valueOf(2, ""))
		long := strings.Repeat("k", 1<<15)
		result, err := c.members[1].write(c.deadline(), []byte(long+"=value"))
		require.NoError(c, err)
		require.Contains(c, string(result), "rejected")
		require.Empty(c, c.valueOf(2, long))
	})
}
