package replica_test

import (
	"bytes"
	"context"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func TestReadAfterNeedsAMajorityOnlyForWhatItLacks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, other := newCluster(t, 3), newCluster(t, 1)
		read := func(token replica.Token) (visits int, err error) {
			err = c.Member(3).ReadAfter(within(t, 5*time.Second), token, func(s Counters) { visits = s["visits"] })
			return visits, err
		}
		other.add(1, 1)
		c.add(3, 1)
		reached := c.Member(3).Seen()
		c.CutOff(3)
		c.add(1, 2)
		for token, want := range map[replica.Token]error{
			{}: nil, reached: nil, c.Member(1).Seen(): context.DeadlineExceeded, other.Member(1).Seen(): context.DeadlineExceeded,
		} {
			_, err := read(token)
			assert.ErrorIs(t, err, want)
		}
		c.Heal()
		visits, err := read(c.Member(1).Seen())
		require.NoError(t, err)
		assert.Equal(t, 2, visits)
	})
}

// A text that this version has written. It must stay valid.
const tokenText = "ASNFZ4mrAAEAAAAAAAAAKo4DflE"

func TestTokenText(t *testing.T) {
	var token replica.Token
	for _, text := range []string{tokenText, " " + tokenText + "\r\n"} {
		require.NoError(t, token.UnmarshalText([]byte(text)))
	}
	for i := range len(tokenText) {
		for _, text := range []string{tokenText[:i] + "z" + tokenText[i+1:], tokenText[:i] + tokenText[i+1:], tokenText + tokenText[i:]} {
			assert.ErrorContains(t, token.UnmarshalText([]byte(text)), "corrupt", text)
		}
	}
	assert.Equal(t, tokenText, token.String())
	require.NoError(t, token.UnmarshalText(nil))
	assert.Zero(t, token)
}

func FuzzToken(f *testing.F) {
	f.Add([]byte(tokenText))
	f.Fuzz(func(t *testing.T, text []byte) {
		var token replica.Token
		if token.UnmarshalText(text) == nil {
			require.Contains(t, string(text), token.String())
		} else {
			require.Zero(t, token)
		}
	})
}

// follow returns the commands that a member yields within a second, the last token, and the error.
func follow(t *testing.T, m *counterMember, after replica.Token) (n int, _ replica.Token, _ error) {
	for c, err := range m.Commands(within(t, time.Second), after) {
		if err != nil {
			return n, after, err
		}
		n, after = n+c.Command.By, c.Token
	}
	panic("the sequence has ended without an error")
}

func TestCommandsGoOnOrNameAGap(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		between func(*cluster)
		gap     string
	}{
		"another leader": {func(c *cluster) { c.stop(1) }, ""},
		"a restart":      {func(c *cluster) { c.stop(2); c.Start(2) }, ""},
		"a new member":   {func(c *cluster) { require.NoError(c.t, c.Member(1).Add(c.t.Context(), 4, c.join(4))) }, ""},
		"a restore": {func(c *cluster) {
			var backup bytes.Buffer
			require.NoError(c.t, c.Member(1).Backup(c.t.Context(), &backup))
			require.NoError(c.t, c.Member(1).Restore(c.t.Context(), &backup, Counters{}))
		}, "a backup was restored"},
		"a compaction": {func(c *cluster) {
			for range 3 {
				require.NoError(c.t, c.Member(1).Move(c.t.Context(), 3, c.Address(3)))
				require.NoError(c.t, c.Member(2).Snapshot(c.t.Context()))
			}
		}, "a snapshot has replaced"},
		"a recovery": {func(c *cluster) {
			for id := range c.running {
				c.stop(id)
			}
			_, err := replica.Recover(c.Dir(2))
			require.NoError(c.t, err)
			c.Start(2)
		}, "before a recovery"},
	} {
		runInBubble(t, name, func(t *testing.T) {
			c := newCluster(t, 3)
			c.add(1, 1)
			n, token, err := follow(t, c.Member(3), replica.Token{})
			require.Equal(t, []any{1, context.DeadlineExceeded}, []any{n, err})
			tt.between(c)
			c.add(2, 2)
			if tt.gap != "" {
				n, _, err = follow(t, c.Member(2), token)
				require.ErrorIs(t, err, replica.ErrGap)
				require.ErrorContains(t, err, tt.gap)
				require.Zero(t, n)
				require.NoError(t, c.Member(2).Read(t.Context(), func(Counters) { token = c.Member(2).Seen() }))
				c.add(2, 3)
			}
			n, _, err = follow(t, c.Member(2), token)
			assert.Equal(t, []any{1, context.DeadlineExceeded}, []any{n, err})
		})
	}
}

func TestCommandsOfASlowConsumerHoldNothingUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, func(cfg *replica.Config) { cfg.SnapshotBytes = 1 << 10 })
		next, stop := iter.Pull2(c.Member(1).Commands(t.Context(), replica.Token{}))
		defer stop()
		time.AfterFunc(time.Second, func() { c.add(1, 1) })
		first, err, _ := next()
		require.Equal(t, []any{Add{"visits", 1}, nil}, []any{first.Command, err})
		for i := range 200 {
			c.addAndSettle(1, i+2)
		}
		assert.Greater(t, statusOf(c.Member(1)).FirstIndex, uint64(100))
		c.stop(1)
		_, err, _ = next()
		assert.ErrorIs(t, err, replica.ErrClosed)
	})
}
