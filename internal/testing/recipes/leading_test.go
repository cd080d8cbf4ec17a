package recipes

import (
	"context"
	"log"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/replica"
)

func whileLeading(ctx context.Context, member *bankMember, work func(context.Context, *bankMember) error) error {
	for {
		lead, err := member.Leading(ctx)
		if err != nil {
			return err // ctx has ended, or the member has stopped
		}
		if err := work(lead, member); err != nil {
			log.Print(err)
			time.Sleep(100 * time.Millisecond) // an error such as ErrFull may last
		}
	}
}

func keepTime(lead context.Context, member *bankMember) error {
	for {
		start := time.Now()
		select {
		case <-time.After(time.Second):
		case <-lead.Done():
			return nil
		}
		if _, err := member.Do(lead, Command{Elapsed: time.Since(start)}); err != nil {
			return err
		}
	}
}

func TestStoredTimeRunsOnAfterRestores(t *testing.T) {
	eachSetback(t, newBank, func(t *testing.T, s *bankSetback) {
		var loops sync.WaitGroup
		t.Cleanup(loops.Wait)
		run := func(m *bankMember) { loops.Go(func() { assert.Error(t, whileLeading(t.Context(), m, keepTime)) }) }
		// takes checks that the stored time loses little, and gains only the part of a tick that came before.
		takes := func(m *bankMember, meanwhile func()) {
			stored, start := bankOf(t, m).Now, time.Now()
			meanwhile()
			time.Sleep(10 * time.Second)
			lost := time.Since(start) - (bankOf(t, m).Now - stored)
			assert.GreaterOrEqual(t, lost, -time.Second)
			assert.Less(t, lost, 3*time.Second)
		}
		for id := range uint64(3) {
			run(s.Member(id + 1))
		}
		leader := s.Leader()
		takes(s.Member(1+leader%3), func() { s.CutOff(leader) })
		takes(s.Member(1+leader%3), s.Heal)
		saved := bankOf(t, s.Member(1)).Now
		s.save()
		time.Sleep(20 * time.Second)

		m := s.goBack()
		if s.event != sameCluster {
			run(m)
		}
		assert.InDelta(t, saved, bankOf(t, m).Now, float64(2*time.Second), "the stored time goes back with the state")
		takes(m, func() {})
	})
}

// fence is an external system that rejects numbers below the highest it has seen.
type fence struct{ highest uint64 }

func (f *fence) admits(n uint64) bool {
	f.highest = max(f.highest, n)
	return n == f.highest
}

func TestLeadersPassTheFenceAfterRestores(t *testing.T) {
	eachSetback(t, newBank, func(t *testing.T, s *bankSetback) {
		var terms, tokens fence
		leads := func(m *bankMember) (term, token uint64) {
			require.NoError(t, m.Lead(soon(t), m.Status().ID))
			lead, err := m.Leading(soon(t))
			require.NoError(t, err)
			result, err := m.Do(lead, Command{Issue: true})
			require.NoError(t, err)
			return replica.Term(lead), result.Token
		}
		s.save()
		var term, token uint64
		for i := range uint64(10) {
			deposedTerm, deposedToken := term, token
			term, token = leads(s.Member(1 + i%2))
			require.True(t, terms.admits(term) && tokens.admits(token))
			require.False(t, terms.admits(deposedTerm) || tokens.admits(deposedToken))
		}

		m := s.goBack()
		require.NoError(t, skipLostTokens(soon(t), m))
		term, token = leads(m)
		assert.True(t, tokens.admits(token))
		if s.event != sameCluster {
			require.False(t, terms.admits(term), "the term has fallen")
			terms = fence{}
		}
		assert.True(t, terms.admits(term))
	})
}
