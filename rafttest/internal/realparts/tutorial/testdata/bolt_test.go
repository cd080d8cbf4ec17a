package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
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

// No test can fail a sync of a real file. So this one fails Load's transaction, and looks for a write before it.
func TestBoltRewritesMetaPagesBeforeItsFirstCommit(t *testing.T) {
	s := &boltState{dir: t.TempDir()}
	_, err := s.Load()
	require.NoError(t, err)
	require.NoError(t, s.db.Update(func(tx *bbolt.Tx) error { return tx.Bucket(metaBucket).Put(positionKey, []byte("invalid")) }))
	require.NoError(t, s.Close())
	path, longAgo := filepath.Join(s.dir, "state.db"), time.Unix(1e9, 0)
	require.NoError(t, os.Chtimes(path, longAgo, longAgo))
	before, err := os.ReadFile(path)
	require.NoError(t, err)

	_, err = s.Load()
	require.ErrorContains(t, err, "invalid character")
	info, err := os.Stat(path)
	require.NoError(t, err)
	require.True(t, info.ModTime().After(longAgo), "the file was not written")
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, before, after)
}
