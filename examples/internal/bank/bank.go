// Package bank is release 2 of a small state machine. It has the code that docs/program/changing.md shows.
// Its tests upgrade a cluster from release 1.
package bank

import (
	"bufio"
	"context"
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/raft/raft/replica"
)

// Version is the value for replica.Config.Version.
const Version = 2

// Command changes the balance of an account, or enables a version.
type Command struct {
	Account string
	Amount  int
	Bonus   int    // no longer sent, but still in logs
	Fee     int    // since version 2
	Enable  uint64 // since version 2
}

// Bank is the state machine.
type Bank struct {
	Balances map[string]int
	// Enabled is the version whose rules apply. It is 0 until the first call of Enable.
	Enabled uint64
}

// New returns a bank without accounts.
func New() *Bank { return &Bank{Balances: map[string]int{}} }

// Apply reports whether it has executed the command.
func (b *Bank) Apply(c Command) bool {
	if c.Enable > Version {
		panic(fmt.Sprintf("the log enables version %d: upgrade this member", c.Enable))
	}
	if c.Enable != 0 {
		b.Enabled = max(b.Enabled, c.Enable)
		return true
	}
	balance := b.Balances[c.Account] + c.Amount + c.Bonus - c.Fee
	if b.Enabled >= 2 && c.Amount < c.Fee && balance < 0 { // version 1 allowed overdrafts
		return false
	}
	b.Balances[c.Account] = balance
	return true
}

// Member is a member that runs a Bank.
type Member = replica.Member[*Bank, Command, bool]

// Enable switches the cluster to the rules of this version. After that, no member can be rolled back.
func Enable(ctx context.Context, member *Member) error {
	if member.Version() < Version {
		return errors.New("a member runs an older version, or has not been heard from")
	}
	_, err := member.Do(ctx, Command{Enable: Version})
	return err
}

// Pay takes an amount and a fee from an account.
func Pay(ctx context.Context, member *Member, account string, amount, fee int) (bool, error) {
	if fee != 0 {
		var enabled uint64
		if err := member.Read(ctx, func(b *Bank) { enabled = b.Enabled }); err != nil {
			return false, err
		}
		if enabled < 2 {
			return false, errors.New("fees are not enabled yet")
		}
	}
	return member.Do(ctx, Command{Account: account, Amount: -amount, Fee: fee})
}

// mayRetire reports whether the logs of all members begin after the index lastUse.
func mayRetire(ctx context.Context, member *Member, lastUse uint64) bool {
	first := map[uint64]uint64{}
	for _, s := range member.Survey(ctx) {
		first[s.ID] = s.FirstIndex
	}
	all := member.Status().Members
	for _, m := range all {
		if first[m.ID] <= lastUse { // also if it did not answer
			return false
		}
	}
	return len(all) > 0
}

// Digest writes the bytes that version 1 wrote, until version 2 is enabled.
func (b *Bank) Digest() (func(replica.DigestWriter) error, error) {
	state := struct {
		Balances map[string]int // JSON sorts the keys
		Enabled  uint64         `json:",omitzero"` // since version 2
	}{maps.Clone(b.Balances), b.Enabled}
	return func(w replica.DigestWriter) error { return json.NewEncoder(w).Encode(state) }, nil
}

// gobMark begins a snapshot of version 2. Those of version 1 are JSON.
const gobMark = "bank 2\n"

// Snapshot writes the old format until version 2 is enabled.
func (b *Bank) Snapshot() (func(io.Writer) error, error) {
	state := Bank{Balances: maps.Clone(b.Balances), Enabled: b.Enabled}
	return func(w io.Writer) error {
		if state.Enabled < 2 {
			return json.NewEncoder(w).Encode(state.Balances)
		}
		if _, err := io.WriteString(w, gobMark); err != nil {
			return err
		}
		return gob.NewEncoder(w).Encode(state)
	}, nil
}

// Restore reads both formats.
func (b *Bank) Restore(r io.Reader) error {
	*b = *New()
	in := bufio.NewReader(r)
	if begin, _ := in.Peek(len(gobMark)); string(begin) != gobMark {
		return json.NewDecoder(in).Decode(&b.Balances)
	}
	_, _ = in.Discard(len(gobMark)) // these bytes are buffered
	if err := gob.NewDecoder(in).Decode(b); err != nil {
		return err
	}
	if b.Enabled > Version {
		return fmt.Errorf("the snapshot needs version %d: upgrade this member", b.Enabled)
	}
	return nil
}
