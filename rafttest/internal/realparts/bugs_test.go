package realparts

import (
	"context"
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/raftpb"
	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/rafttest/internal/program"
	"github.com/raft/raft/rafttest/internal/rule"
)

// unsynced commits each batch with pebble.NoSync.
type unsynced struct{ Database }

func (db unsynced) Write(batch Batch, _ bool) error { return db.Database.Write(batch, false) }

func unsyncedPebble(s rafttest.Server) (Database, error) {
	db, err := pebbleOnFS(s)
	return unsynced{db}, err
}

// retrying repeats a failed request, as many HTTP clients do.
type retrying struct{ Transport }

func (t retrying) Send(ctx context.Context, address string, packet []byte) (err error) {
	for range 3 {
		if err = t.Transport.Send(ctx, address, packet); err == nil {
			break
		}
	}
	return err
}

func retryingHTTP(dial Dialer) Transport { return retrying{NewHTTP(dial)} }

// aliasing returns entries whose data point into bbolt's memory map.
type aliasing struct{ boltDatabase }

func (db aliasing) View(read func(Getter) error) error {
	return db.DB.View(func(tx *bbolt.Tx) error {
		return read(func(key string, m proto.Message) error {
			value := tx.Bucket(bucketName).Get([]byte(key))
			if e, ok := m.(*raftpb.Entry); ok {
				return raftpb.UnmarshalEntry(value, e)
			}
			return proto.Unmarshal(value, m)
		})
	})
}

// Close leaves the file mapped and locked, and puts a copy in its place.
func (db aliasing) Close() error {
	data, err := os.ReadFile(db.Path())
	return errors.Join(err, os.Remove(db.Path()), os.WriteFile(db.Path(), data, 0o600))
}

// aliasingBolt unmaps nothing before the test ends. Otherwise the bug could end the process with a segmentation fault.
func aliasingBolt(t *testing.T) func(rafttest.Server) (Database, error) {
	return func(s rafttest.Server) (Database, error) {
		db, err := OpenBolt(s.Dir, &bbolt.Options{NoSync: true, NoGrowSync: true, InitialMmapSize: 16 << 20})
		if err != nil {
			return nil, err
		}
		t.Cleanup(func() { require.NoError(t, db.Close()) })
		return aliasing{db.(boltDatabase)}, nil
	}
}

// run is like Program.Check for one seed, but returns the failure. It sets cfg.Start.
func (p parts) run(t *testing.T, cfg program.Config) *program.Failure {
	defer program.EmptyPools()
	cfg.Start = func(s program.Server) (program.Process, error) {
		process, err := p.start(rafttest.Server(s))
		return program.Process(process), err
	}
	return program.Run(t, cfg).Failure
}

// names reports whether a failure gives one of the rules as its cause, or as a possible one.
func names(f *program.Failure, rules []rule.Rule) bool {
	matches := func(found rule.Finding) bool { return slices.Contains(rules, found.Rule) }
	return matches(f.Finding) || slices.ContainsFunc(f.Suspects, matches)
}

// TestProgram has the correct twins.
func TestPlantedBugsAreFound(t *testing.T) {
	for _, tt := range []struct {
		name  string
		parts parts
		want  []rule.Rule // any of them
	}{
		{"Pebble with NoSync", parts{NewHTTP, unsyncedPebble}, []rule.Rule{rule.SyncBeforeAck}},
		{"HTTP client retries", parts{retryingHTTP, boltInDir}, []rule.Rule{rule.DeliverProposalsOnce}},
		// The bytes often change while their message waits in a queue.
		{"bbolt bytes outlive the transaction", parts{NewHTTP, aliasingBolt(t)}, []rule.Rule{rule.ReadOnlyData, rule.DeliverUnchanged}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for seed := range uint64(20) {
				failure := tt.parts.run(t, program.Config{Seed: seed})
				t.Logf("seed %d: %v", seed, failure)
				if failure != nil && names(failure, tt.want) {
					return
				}
			}
			t.Errorf("no run names any of %v", tt.want)
		})
	}
}
