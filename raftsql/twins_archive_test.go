package raftsql_test

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/raft/raft/internal/testing/tier"
	"github.com/raft/raft/raftsql/archive"
	"github.com/raft/raft/replica"
)

// Each test has the programs of one row in docs/develop/settled-cases.md.

func (a *archived) metrics(id uint64) string {
	var text strings.Builder
	require.NoError(a.t, a.db(id).WritePrometheus(&text))
	return text.String()
}

// recoverFirst makes member 1 a cluster of its own, which does not run the archive yet.
func (a *archived) recoverFirst() {
	_, err := replica.Recover(a.Dir(1))
	require.NoError(a.t, err)
	a.start(1)
}

func TestTwinsWithANewChain(t *testing.T) {
	t.Parallel()
	for name, rows := range map[string]int{"reloaded by SQL": 3, "started by mistake": 1} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
				former := a.writeSlowly(2, 100)
				a.shutDown()
				a.found(t)
				a.writeSlowly(rows, 100)
				time.Sleep(5 * time.Second)
				require.ElementsMatch(t, []string{former.state, a.newest().state}, a.offered("", time.Time{}))
				a.onAll(func(id uint64) {
					require.Regexp(t, `raftsql_archive_age_seconds\S* 0\n`, a.metrics(id))
					require.Regexp(t, `raftsql_archive_rival_chains\S* 1\n`, a.metrics(id))
				})
				a.removeRivals()
				time.Sleep(noticeTime)
				a.requireUpToDate()
				require.Regexp(t, `raftsql_archive_rival_chains\S* 0\n`, a.metrics(1))
			})
		})
	}
}

func TestTwinsBeforeARecovery(t *testing.T) {
	t.Parallel()
	for name, gap := range map[string]bool{"a quiet time": false, "a real gap": true} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
				before := a.writeSlowly(1, 100)
				a.store.set(fails)
				if gap {
					run(t, a.db(1).SQL(), "CREATE TABLE later (v)")
					a.writeSlowly(1, 100)
				}
				inside := time.Now()
				time.Sleep(time.Second)
				a.shutDown()
				a.store.set(works)
				a.recoverFirst()
				after := a.writeSlowly(1, 100)
				a.archive(1)
				time.Sleep(3 * time.Second)
				a.requireAdvice(inside, before, after)
				a.requireBack(a.newest())
			})
		})
	}
}

// uplink is the way of one member to the store.
type uplink struct {
	archive.Store
	perMiB atomic.Int64 // a time.Duration
}

func (u *uplink) Put(ctx context.Context, name string, content io.Reader) error {
	data, err := io.ReadAll(content)
	if err != nil {
		return err
	}
	select {
	case <-time.After(time.Duration(u.perMiB.Load()) / (1 << 20) * time.Duration(len(data))):
		return u.Store.Put(ctx, name, strings.NewReader(string(data)))
	case <-ctx.Done():
		return ctx.Err()
	}
}

// TestArchiveUploadsALargeChangeOnceOnEachMember has the price of this rule.
func TestTwinsWithALateUpload(t *testing.T) {
	tier.LongWithRace(t)
	t.Parallel()
	for name, tt := range map[string]struct {
		perMiB time.Duration
		writes int
	}{"a slow link": {6 * time.Second, 12}, "a link that hangs": {time.Hour, 1}} {
		t.Run(name, func(t *testing.T) {
			withArchive(t, archive.Options{}, func(t *testing.T, a *archived) {
				require.NoError(t, a.db(1).Member().Lead(soon(t), 1))
				a.onAll(a.stopArchive)
				link := &uplink{Store: a.store}
				a.front = link
				a.archive(1)
				a.front = nil
				a.writeSlowly(1, 100)
				a.archive(2)
				a.archive(3)
				a.writeSlowly(2, 100)
				link.perMiB.Store(int64(tt.perMiB))
				for range tt.writes {
					a.write(1, 1<<20)
					time.Sleep(time.Second)
				}
				time.Sleep(5 * time.Second)
				a.requireBack(a.newest())
			})
		})
	}
}
