package recipes

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"io"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft/rafttest"
	"github.com/raft/raft/replica"
)

// Command has one field that is not zero.
type Command struct {
	Transfer *Transfer
	Elapsed  time.Duration // advances the stored time
	Issue    bool          // asks for a fencing token
	Skip     uint64        // makes later tokens higher than this
}

// Transfer pays into an account.
type Transfer struct {
	ID       string
	Deadline time.Duration // in stored time
	To       string
	Amount   int
	Fee      int // the former release lacks it
}

// Result is the result of a command.
type Result struct {
	Balance  int
	Token    uint64
	TooLate  bool
	Deadline time.Duration
}

// Bank is a state machine with a stored time, stored results and fencing tokens.
type Bank struct {
	Balances  map[string]int
	Results   map[string]Result
	Now       time.Duration
	LastToken uint64

	index uint64 // of the current command; no part of the state
}

type bankMember = replica.Member[*Bank, Command, Result]

func newBank(string) *Bank { return &Bank{Balances: map[string]int{}, Results: map[string]Result{}} }

func (b *Bank) Apply(c Command) Result {
	switch {
	case c.Transfer != nil:
		return b.transferOnce(*c.Transfer)
	case c.Issue:
		return Result{Token: b.issueToken()}
	case c.Skip != 0:
		b.skipTokens(c.Skip)
	default:
		b.advance(c.Elapsed)
	}
	return Result{}
}

func (b *Bank) transferOnce(t Transfer) Result {
	if b.Now > t.Deadline { // the result of an earlier attempt may be gone
		return Result{TooLate: true}
	}
	if _, done := b.Results[t.ID]; !done {
		b.Results[t.ID] = Result{Balance: b.transfer(t), Deadline: t.Deadline}
	}
	return b.Results[t.ID]
}

func (b *Bank) advance(elapsed time.Duration) {
	b.Now += elapsed
	maps.DeleteFunc(b.Results, func(_ string, r Result) bool { return b.Now > r.Deadline })
}

func (b *Bank) transfer(t Transfer) (balance int) {
	b.Balances[t.To] += t.Amount - t.Fee
	return b.Balances[t.To]
}

func (b *Bank) At(p replica.Position) { b.index = p.Index }

func (b *Bank) issueToken() uint64 {
	b.LastToken = max(b.LastToken+1, b.index)
	return b.LastToken
}

func (b *Bank) skipTokens(to uint64) { b.LastToken = max(b.LastToken, to) }

func (b *Bank) Snapshot() (func(io.Writer) error, error) {
	data, err := json.Marshal(b)
	return func(w io.Writer) error { _, err := w.Write(data); return err }, err
}

func (b *Bank) Restore(r io.Reader) error {
	*b = *newBank("")
	return json.NewDecoder(r).Decode(b)
}

// prepare gives a transfer its id and deadline, once for all attempts.
func prepare(ctx context.Context, member *bankMember, t *Transfer) error {
	t.ID = rand.Text()
	return member.Read(ctx, func(b *Bank) { t.Deadline = b.Now + 5*time.Minute })
}

// skipLostTokens runs after a restore or a recovery, before the clients return.
func skipLostTokens(ctx context.Context, member *bankMember) error {
	_, err := member.Do(ctx, Command{Skip: uint64(time.Now().UnixMicro())})
	return err
}

type bankSetback = setback[*Bank, Command, Result]

func payment(t *testing.T, m *bankMember, amount int) Command {
	transfer := &Transfer{To: "a", Amount: amount}
	require.NoError(t, prepare(soon(t), m, transfer))
	return Command{Transfer: transfer}
}

func bankOf(t *testing.T, m *bankMember) (copied Bank) {
	require.NoError(t, m.Read(soon(t), func(b *Bank) {
		copied = Bank{Balances: maps.Clone(b.Balances), Results: maps.Clone(b.Results), Now: b.Now}
	}))
	return copied
}

func TestLateAttemptIsNotAppliedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := rafttest.NewCluster(t, 3, newBank, quiet).Member(1)
		pay := payment(t, m, 1)
		first := do(t, m, pay)
		do(t, m, Command{Elapsed: pay.Transfer.Deadline})
		assert.Equal(t, first, do(t, m, pay))
		do(t, m, Command{Elapsed: 1})
		assert.Equal(t, Result{TooLate: true}, do(t, m, pay))
		assert.Empty(t, bankOf(t, m).Results)
		assert.Equal(t, 2, do(t, m, payment(t, m, 1)).Balance)
	})
}

func TestRetriesCountOnceAfterRestores(t *testing.T) {
	eachSetback(t, newBank, func(t *testing.T, s *bankSetback) {
		m := s.Member(1)
		expired := payment(t, m, 1)
		do(t, m, expired)
		do(t, m, Command{Elapsed: time.Hour})
		saved := payment(t, m, 10)
		first := do(t, m, saved)
		s.save()
		do(t, m, Command{Elapsed: time.Hour})
		undone := payment(t, m, 100)
		do(t, m, undone)

		m = s.goBack()
		assert.True(t, do(t, m, expired).TooLate)
		assert.Equal(t, first, do(t, m, saved))
		assert.Equal(t, 1011, do(t, m, payment(t, m, 1000)).Balance)
		for range 3 {
			assert.Equal(t, 1111, do(t, m, undone).Balance)
			do(t, m, Command{Elapsed: 10 * time.Minute})
		}
	})
}

func TestFencingTokensGrowAfterRestores(t *testing.T) {
	for _, skips := range []bool{true, false} {
		t.Run(map[bool]string{true: "with the skip", false: "without it, they fall"}[skips], func(t *testing.T) {
			eachSetback(t, newBank, func(t *testing.T, s *bankSetback) {
				require.NoError(t, skipLostTokens(soon(t), s.Member(1))) // after an earlier restore
				s.save()
				var highest uint64
				for range 20 {
					highest = do(t, s.Member(1), Command{Issue: true}).Token
				}
				m := s.goBack()
				if skips {
					require.NoError(t, skipLostTokens(soon(t), m))
				}
				assert.Equal(t, skips, do(t, m, Command{Issue: true}).Token > highest)
			})
		})
	}
}

// formerCommand lacks Transfer.Fee.
type formerCommand struct {
	Transfer *formerTransfer
	Elapsed  time.Duration
	Issue    bool
}

type formerTransfer struct {
	ID       string
	Deadline time.Duration
	To       string
	Amount   int
}

type formerBank struct{ *Bank }

func (b formerBank) Apply(c formerCommand) Result {
	if t := c.Transfer; t != nil {
		return b.transferOnce(Transfer{ID: t.ID, Deadline: t.Deadline, To: t.To, Amount: t.Amount})
	}
	return b.Bank.Apply(Command{Elapsed: c.Elapsed, Issue: c.Issue})
}

func TestStoredResultsAndTokensSurviveUpgrades(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results := map[Transfer]Result{}
		var balance int
		var token uint64
		issued := func(r Result) {
			require.Greater(t, r.Token, token)
			token = r.Token
		}
		paid := func(transfer Transfer, r Result) {
			balance += transfer.Amount - transfer.Fee
			require.Equal(t, balance, r.Balance)
			results[transfer] = r
		}
		rollout[formerBank, *Bank, formerCommand, Command, Result]{
			newFormer:  func() formerBank { return formerBank{newBank("")} },
			newPresent: func() *Bank { return newBank("") },
			useFormer: func(m *replica.Member[formerBank, formerCommand, Result]) {
				transfer := Transfer{ID: rand.Text(), Deadline: time.Hour, To: "a", Amount: 10}
				command := formerCommand{Transfer: &formerTransfer{transfer.ID, transfer.Deadline, transfer.To, transfer.Amount}}
				paid(transfer, do(t, m, command))
				issued(do(t, m, formerCommand{Issue: true}))
				do(t, m, formerCommand{Elapsed: time.Second})
			},
			usePresent: func(m *bankMember, allUpgraded bool) {
				pay := payment(t, m, 10)
				if allUpgraded {
					pay.Transfer.Fee = 1
				}
				paid(*pay.Transfer, do(t, m, pay))
				issued(do(t, m, Command{Issue: true}))
				for transfer, first := range results {
					require.Equal(t, first, do(t, m, Command{Transfer: &transfer}))
				}
			},
		}.run(t)
	})
}
