package bank

import (
	"encoding/json"
	"io"
	"maps"
)

// oldBank is release 1, which has written testdata/history/v1.history.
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
