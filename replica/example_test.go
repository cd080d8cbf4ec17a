package replica_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"maps"
	"os"

	"github.com/raft/raft/replica"
)

// Transfer moves money between accounts. A transfer from "" creates money.
type Transfer struct {
	From, To string
	Amount   int
}

var errTooPoor = errors.New("the account holds too little")

// Ledger holds the balances of accounts.
type Ledger map[string]int

// Apply returns an error to refuse a transfer. Results are not encoded, so the caller gets this very
// error, and can compare it with errTooPoor.
func (l Ledger) Apply(t Transfer) error {
	if t.From != "" {
		if l[t.From] < t.Amount {
			return errTooPoor
		}
		l[t.From] -= t.Amount
	}
	l[t.To] += t.Amount
	return nil
}

func (l Ledger) Snapshot() (func(io.Writer) error, error) {
	state := maps.Clone(l)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(state) }, nil
}

func (l Ledger) Restore(r io.Reader) error {
	clear(l)
	return json.NewDecoder(r).Decode(&l)
}

// A ledger whose commands can be refused, on a single member.
func Example() {
	ctx := context.Background()
	dir, err := os.MkdirTemp("", "ledger")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	member, err := replica.Open(ctx, replica.Config{
		ID: 1, Dir: dir, Members: map[uint64]string{1: "127.0.0.1:0"}, Logger: slog.New(slog.DiscardHandler),
	}, Ledger{})
	if err != nil {
		log.Fatal(err)
	}
	defer member.Close()

	for _, t := range []Transfer{{"", "ann", 10}, {"ann", "bob", 7}, {"ann", "bob", 7}} {
		refused, err := member.Do(ctx, t)
		if err != nil {
			log.Fatal(err) // if errors.Is(err, replica.ErrNoEffect), no money has moved
		}
		fmt.Println(t, refused)
	}
	err = member.Read(ctx, func(l Ledger) { fmt.Println(l) })
	if err != nil {
		log.Fatal(err)
	}
	// Output:
	// { ann 10} <nil>
	// {ann bob 7} <nil>
	// {ann bob 7} the account holds too little
	// map[ann:3 bob:7]
}
