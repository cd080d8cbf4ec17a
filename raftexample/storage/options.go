package storage

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Options configures a Store. Only Dir, ClusterID and MemberID are required. The defaults of
// all other fields are safe in production.
type Options struct {
	// Dir is the member's own directory. It is created if it does not exist.
	Dir string

	// ClusterID and MemberID must not be 0. The first Open stores them in the directory, and each
	// later Open checks that they are the same.
	ClusterID, MemberID uint64

	// FS is the file system. Default: the machine's, with access to new files for their owner only.
	FS vfs.FS

	// Logger gets errors and warnings. At level Debug, it also gets all messages of Pebble.
	// Default: no logging.
	Logger *slog.Logger

	// TailCacheBytes is the size of the cache for the last log entries. Default 16 MiB; -1 means
	// none.
	TailCacheBytes int64

	// CacheBytes is the minimum size of the cache for Pebble's tables. This cache also uses the
	// memory of unused write buffers. Default 32 MiB.
	CacheBytes int64

	// MemTableBytes is the size of a Pebble write buffer, from 64 KiB to 1 GiB. Larger buffers
	// speed up members that write all the time. Pebble begins with smaller buffers, and grows them
	// to this size. Writes wait while all buffers together have at least 4*MemTableBytes.
	// Default 16 MiB.
	//
	// Each file of the log also grows to MemTableBytes, but at most to 16 MiB.
	MemTableBytes int64
}

func (o Options) withDefaults() (Options, error) {
	if o.Dir == "" {
		return o, fmt.Errorf("%w: Dir is empty", ErrOptions)
	}
	if o.ClusterID == 0 || o.MemberID == 0 {
		return o, fmt.Errorf("%w: ClusterID %d and MemberID %d must not be 0", ErrOptions, o.ClusterID, o.MemberID)
	}
	if o.FS == nil || o.FS == vfs.Default {
		o.FS = privateFS{vfs.Default}
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Logger = o.Logger.With("member", o.MemberID)
	o.TailCacheBytes = cmp.Or(o.TailCacheBytes, 16<<20)
	o.CacheBytes = cmp.Or(o.CacheBytes, 32<<20)
	o.MemTableBytes = cmp.Or(o.MemTableBytes, 16<<20)
	if o.CacheBytes < 0 {
		return o, fmt.Errorf("%w: CacheBytes %d is negative", ErrOptions, o.CacheBytes)
	}
	if o.MemTableBytes < 64<<10 || o.MemTableBytes > 1<<30 {
		return o, fmt.Errorf("%w: MemTableBytes %d is not in [64 KiB, 1 GiB]", ErrOptions, o.MemTableBytes)
	}
	return o, nil
}

func (o Options) path(elem ...string) string {
	return o.FS.PathJoin(append([]string{o.Dir}, elem...)...)
}

// slowDisk is a threshold: disk operations that take longer are logged.
const slowDisk = 5 * time.Second

// watched returns o with a file system that logs slow operations.
func (o Options) watched() (Options, io.Closer) {
	fs, closer := vfs.WithDiskHealthChecks(o.FS, slowDisk, nil, func(info vfs.DiskSlowInfo) {
		o.Logger.Warn("slow disk", "path", info.Path, "operation", info.OpType.String(), "duration", info.Duration)
	})
	o.FS = fs
	return o, closer
}

// maxMemTables limits the number of full write buffers. At the limit, writes wait for a flush.
const maxMemTables = 4

// cacheSize returns the size of Pebble's cache. Pebble subtracts the memory of its write buffers
// from the cache. So cacheSize adds room for maxMemTables full buffers and one new buffer.
func (o Options) cacheSize() int64 { return o.CacheBytes + (maxMemTables+1)*o.MemTableBytes }

// bloomBits is the size of Pebble's Bloom filters, in bits per key. With this size, about one in a
// hundred lookups of missing keys reads a table in vain.
const bloomBits = 10

func (o Options) pebble(f *failure, cache *pebble.Cache) *pebble.Options {
	listener := &pebble.EventListener{
		BackgroundError: func(err error) { f.stopHere("background job of the database", err) },
		DataCorruption: func(info pebble.DataCorruptionInfo) {
			f.set("read", corrupt(info.Path, "Pebble found a corrupt file", info.Details))
		},
	}
	options := &pebble.Options{
		FS:                 &stopFS{o.FS, f},
		Cache:              cache,
		Logger:             &pebbleLogger{log: o.Logger, failure: f},
		EventListener:      listener,
		MemTableSize:       uint64(o.MemTableBytes),
		FormatMajorVersion: pebble.FormatNewest,
		// Pebble needs no log, because the Raft log has the entries of all changes that are not
		// flushed yet.
		DisableWAL: true,

		MemTableStopWritesThreshold: maxMemTables,
		// Compact level 0 later than by default: more records are obsolete then, and need no copy.
		L0CompactionThreshold: 8,
		L0StopWritesThreshold: 24,
	}
	for i := range options.Levels {
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(bloomBits)
	}
	// Fill in the defaults now, because Staging also uses these options, to write tables outside
	// the database.
	options.EnsureDefaults()
	return options
}
