package bank

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"

	"github.com/raft/raft/replica"
)

// oldBank is release 1, which has written testdata/history/v1.history, and v1.1.history once it had a Digest.
type oldBank map[string]int

type oldCommand struct {
	Account       string
	Amount, Bonus int
}

func (b oldBank) Apply(c oldCommand) bool {
	b[c.Account] += c.Amount + c.Bonus
	return true
}

func (b oldBank) Snapshot() (func(io.Writer) error, error) {
	state := maps.Clone(b)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (b oldBank) Restore(r io.Reader) error {
	clear(b)
	return json.NewDecoder(r).Decode(&b)
}

func (b oldBank) Digest() (func(replica.DigestWriter) error, error) {
	state := struct{ Balances map[string]int }{maps.Clone(b)}
	return func(w replica.DigestWriter) error { return json.NewEncoder(w).Encode(state) }, nil
}

// otherDigest is a release whose digest has another form: always, or only after the switch.
type otherDigest struct {
	*Bank
	always bool
}

func (b otherDigest) Digest() (func(replica.DigestWriter) error, error) {
	if b.Enabled < 2 && !b.always {
		return b.Bank.Digest()
	}
	text := fmt.Sprint(*b.Bank)
	return func(w replica.DigestWriter) error { _, err := io.WriteString(w, text); return err }, nil
}

// noDigest is a release without Digest.
type noDigest struct{ replica.Machine[Command, bool] }

// laterBank is a release without the field Bonus.
type laterBank struct{ *Bank }

type laterCommand struct {
	Account     string
	Amount, Fee int
	Enable      uint64
}

func (b laterBank) Apply(c laterCommand) bool {
	return b.Bank.Apply(Command{Account: c.Account, Amount: c.Amount, Fee: c.Fee, Enable: c.Enable})
}

// strictBank is a release without the rules of version 1.
type strictBank struct{ *Bank }

func (b strictBank) Apply(c Command) bool {
	if c.Amount < c.Fee && b.Balances[c.Account]+c.Amount+c.Bonus < c.Fee {
		return false
	}
	return b.Bank.Apply(c)
}
