package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/raft/raft/internal/sys/printable"
)

// Console is the surroundings of one run of a program.
type Console struct {
	In       io.Reader
	Out, Err io.Writer
	Env      func(string) string
}

// System returns the console of the process.
func System() Console { return Console{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Env: os.Getenv} }

// UntilSignal returns a context that the first signal ends. A second signal ends the process.
func UntilSignal() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx
}

// Printf writes a result. Its arguments come from members and files, so they pass through printable.Sprintf.
func (c *Console) Printf(format string, args ...any) { printable.Fprintf(c.Out, format, args...) }

// Notef is like Printf, for anything but a result.
func (c *Console) Notef(format string, args ...any) { printable.Fprintf(c.Err, format, args...) }

// Table prints rows below a header, whose cells are separated by tabs.
func (c *Console) Table(header string, rows [][]any) {
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, header)
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			cells[i] = printable.Line(strings.Join(strings.Fields(fmt.Sprint(cell)), " "))
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	_ = w.Flush() // like Printf
}

// PrintJSON writes a result as JSON.
func (c *Console) PrintJSON(value any) error { return printable.WriteJSON(c.Out, value, "  ") }
