package trace

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/raft/raft/internal/sys/printable"
)

const (
	// maxWhatWidth is the largest width to which a column is padded. A longer text is not cut: it
	// shifts the following columns to the right, in its line only.
	maxWhatWidth = 64
	// maxTextEntries is the largest number of log entries that are shown in a line.
	maxTextEntries = 4
)

// WriteText writes a trace as text: a description, a line for each event, and the broken rule.
// Messages are named m1, m2 and so on. A message appears in the line of the event that sent it,
// and in the line of the event at which it was delivered or lost.
//
//	event       ms  at  kind     what                    state          sends
//	   12  104.221   2  deliver  m7 1->2 MsgVote term:1  term:1 vote:1  m9 MsgVoteResp->1
func WriteText(w io.Writer, t *Trace) error {
	if err := t.Check(); err != nil {
		return err
	}
	out := &textWriter{Writer: bufio.NewWriter(w), trace: t}
	out.header()
	out.events()
	out.violation()
	return out.Flush()
}

// textWriter writes the parts of the text. It ignores errors, because bufio.Writer keeps the first
// one, and Flush returns it.
type textWriter struct {
	*bufio.Writer
	trace *Trace
}

func (w *textWriter) printf(format string, args ...any) { printable.Fprintf(w, format, args...) }

func (w *textWriter) header() {
	w.printf("%s\n", w.trace.Title)
	fields := append([]Field{
		{Name: "members", Value: join(w.trace.Members, formatID)},
		{Name: "messages", Value: w.fates()},
	}, w.trace.Info...)
	width := 0
	for _, f := range fields {
		width = max(width, utf8.RuneCountInString(f.Name))
	}
	for _, f := range fields {
		w.printf("  %-*s  %s\n", width, f.Name, f.Value)
	}
	w.printf("\n")
}

func (w *textWriter) fates() string {
	counts := map[Fate]int{}
	for _, m := range w.trace.Messages {
		counts[m.Fate]++
	}
	text := strconv.Itoa(len(w.trace.Messages))
	for _, fate := range []Fate{Delivered, Dropped, Refused, Pending} {
		if counts[fate] > 0 {
			text += fmt.Sprintf(", %d %s", counts[fate], fate)
		}
	}
	return text
}

func (w *textWriter) events() {
	lines := [][]string{{"event", "ms", "at", "kind", "what", "state", "sends"}}
	states := map[uint64]*State{}
	for place, e := range w.trace.Events {
		lines = append(lines, w.columns(place, e, states[e.Member]))
		if e.State != nil {
			states[e.Member] = e.State
		}
	}
	widths := make([]int, len(lines[0]))
	for _, line := range lines {
		for i, text := range line {
			widths[i] = min(max(widths[i], utf8.RuneCountInString(text)), maxWhatWidth)
		}
	}
	for i, line := range lines {
		mark := " "
		if v := w.trace.Violation; v != nil && v.Event == i-1 {
			mark = "!"
		}
		w.printf("%s%s\n", mark, align(line, widths))
	}
}

// align joins the columns of a line. It aligns the first three to the right, and the others to the
// left.
func align(columns []string, widths []int) string {
	text := fmt.Sprintf("%*s  %*s  %*s", widths[0], columns[0], widths[1], columns[1], widths[2], columns[2])
	for i, column := range columns[3:] {
		text += fmt.Sprintf("  %-*s", widths[i+3], column)
	}
	return strings.TrimRight(text, " ")
}

func (w *textWriter) columns(place int, e Event, before *State) []string {
	time := fmt.Sprintf("%d.%03d", e.At/1000, e.At%1000) // in milliseconds, with all digits
	var member, state string
	if e.Member != 0 {
		member = formatID(e.Member)
	}
	if e.State != nil {
		state = describeChange(before, e.State)
	}
	sends := join(e.Sent, func(number int) string {
		m := w.trace.Messages[number-1]
		return fmt.Sprintf("m%d %s->%d", number, m.Type, m.To)
	})
	return []string{strconv.Itoa(place), time, member, string(e.Kind), printable.Line(w.what(e)), printable.Line(state), sends}
}

func (w *textWriter) what(e Event) string {
	var parts []string
	if e.Message != 0 {
		parts = append(parts, w.message(e.Message))
	}
	if e.Text != "" {
		parts = append(parts, e.Text)
	}
	return strings.Join(parts, "; ")
}

func (w *textWriter) message(number int) string {
	m := w.trace.Messages[number-1]
	text := fmt.Sprintf("m%d %d->%d %s", number, m.From, m.To, m.Type)
	if m.CopyOf != 0 {
		text += fmt.Sprintf(" (copy of m%d)", m.CopyOf)
	}
	if m.Text != "" {
		text += " " + m.Text
	}
	return text
}

func (w *textWriter) violation() {
	v := w.trace.Violation
	if v == nil {
		w.printf("\nno rule was broken\n")
		return
	}
	w.printf("\nBROKEN at event %d: %s\n", v.Event, v.Rule)
	w.printf("  %s\n", printable.Indented(v.Detail))
	if len(v.Members) > 0 {
		w.printf("  members: %s\n", join(v.Members, formatID))
	}
	if len(v.Cells) > 0 {
		w.printf("  entries: %s\n", join(v.Cells, func(c Cell) string {
			return fmt.Sprintf("%d on %d", c.Index, c.Member)
		}))
	}
	for _, number := range v.Messages {
		w.printf("  message: %s, %s\n", w.message(number), w.trace.Messages[number-1].Fate)
	}
}

// describeChange describes the differences between two states. The first one may be nil.
func describeChange(before, after *State) string {
	if before == nil {
		before = &State{}
	}
	var parts []string
	add := func(changed bool, format string, args ...any) {
		if changed {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}
	if !after.Up {
		// For a member that is down, compare only the state on its disk.
		add(before.Up, "down")
		before = &State{First: before.First, Last: before.Last, Durable: before.Durable}
		after = &State{First: after.First, Last: after.Last, Durable: after.Durable, LogFrom: after.LogFrom, Log: after.Log}
	}
	add(!before.Up && after.Up, "up")
	add(before.Paused != after.Paused && after.Paused, "paused")
	add(before.Paused != after.Paused && !after.Paused, "resumed")
	add(before.Role != after.Role && after.Role != "", "%s", after.Role)
	add(before.Term != after.Term, "term:%d", after.Term)
	add(before.Vote != after.Vote, "vote:%d", after.Vote)
	add(before.Lead != after.Lead, "lead:%d", after.Lead)
	add(after.LogFrom != 0 && len(after.Log) > 0, "entries:[%s]", describeEntries(after))
	add(before.Last != after.Last && len(after.Log) == 0, "last:%d", after.Last)
	add(before.First != after.First, "first:%d", after.First)
	add(before.Durable != after.Durable, "durable:%d", after.Durable)
	add(before.Commit != after.Commit, "commit:%d", after.Commit)
	add(before.Applied != after.Applied, "applied:%d", after.Applied)
	add(before.Config != after.Config && after.Config != "", "%s", after.Config)
	return strings.Join(parts, " ")
}

// describeEntries lists the entries that a state adds, by term and index.
func describeEntries(s *State) string {
	var parts []string
	for i, e := range s.Log {
		if i == maxTextEntries {
			parts = append(parts, fmt.Sprintf("… %d more", len(s.Log)-i))
			break
		}
		text := cmp.Or(e.Text, "empty")
		parts = append(parts, fmt.Sprintf("%d/%d %s", e.Term, s.LogFrom+uint64(i), text))
	}
	return strings.Join(parts, ", ")
}

func formatID(id uint64) string { return strconv.FormatUint(id, 10) }

// join formats the items, and separates them by commas.
func join[T any](items []T, format func(T) string) string {
	parts := make([]string, 0, len(items))
	for _, item := range items {
		parts = append(parts, format(item))
	}
	return strings.Join(parts, ", ")
}
