package driver

import (
	"reflect"
	"time"

	"github.com/ncruces/go-sqlite3"
)

// The memory of a conn never shrinks, and small queries may keep it from ever being idle for long. So a conn with more
// than mostUnused bytes is replaced after reviewPause. A large query that is repeated pays for that only once in a while.
const (
	mostUnused  = 16 << 20
	reviewPause = 5 * time.Second
)

// memory is the memory of SQLite for one conn.
type memory struct {
	buffer   reflect.Value
	reviewAt time.Time // zero while the conn is small
}

// memoryOf reads a private field, because package sqlite3 does not report the size.
func memoryOf(raw *sqlite3.Conn) memory {
	return memory{buffer: privateField(raw, "wrp", "Memory", "Buf")}
}

// size assumes the worst if a later version of package sqlite3 has other fields.
func (m *memory) size() int {
	if m.buffer.Kind() != reflect.Slice {
		return maxMemory
	}
	return m.buffer.Len()
}

// reviewMemory is called between transactions. It reports whether the conn must be closed.
func (c *conn) reviewMemory(now time.Time) (spent bool) {
	m := &c.memory
	if m.size() <= mostUnused || now.Before(m.reviewAt) {
		return false
	}
	first := m.reviewAt.IsZero()
	m.reviewAt = now.Add(reviewPause)
	return !first && int64(m.size()) > mostUnused+2*c.cachedBytes() // the allocator has its overhead
}

// cachedBytes returns the memory that makes the next transactions faster.
func (c *conn) cachedBytes() (sum int64) {
	for _, kind := range [...]sqlite3.DBStatus{sqlite3.DBSTATUS_CACHE_USED, sqlite3.DBSTATUS_SCHEMA_USED, sqlite3.DBSTATUS_STMT_USED} {
		bytes, _, _ := c.raw.Status(kind, false) // it fails only for an unknown kind
		sum += bytes
	}
	return sum
}
