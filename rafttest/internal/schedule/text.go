package schedule

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/raft/raft/internal/sys/textfile"
	"github.com/raft/raft/internal/testing/simrule"
	"github.com/raft/raft/rafttest/internal/coresim"
)

// The text of a schedule consists of a title line, one line for each setting, an empty line, and
// one line for each action. Settings that are 0, false or empty are omitted. For example:
//
//	raft schedule 1
//	breaks: "election safety"
//	members: 3
//
//	timeout 1
//	deliver 1->2 MsgVote term:2 logterm:1 index:3
//	write 2 n:1
//	propose 2 op:1/7 data:"ka=7"
//	change 2 joint +4 ~5 -1
//
// Lines that begin with # are comments.
const scheduleTitle = "raft schedule 1"

// ErrSchedule is matched by errors about the text of a schedule.
var ErrSchedule = errors.New("rafttest: invalid schedule")

func (s *Schedule) settings() []coresim.Setting {
	return append([]coresim.Setting{
		{Name: "breaks", Show: func() string { return quoteUnlessEmpty(string(s.Rule)) }, Read: func(v string) error {
			rule, err := strconv.Unquote(v)
			s.Rule = simrule.Rule(rule)
			return err
		}},
		coresim.FlagOf("fair", &s.Fair), {
			Name: "impaired",
			Show: func() string { return joinImpaired(s.Impaired) },
			Read: func(v string) (err error) {
				s.Impaired, err = parseImpaired(v)
				return err
			},
		},
	}, coresim.Settings(&s.Setup)...)
}

func quoteUnlessEmpty(s string) string {
	if s == "" {
		return ""
	}
	return strconv.Quote(s)
}

func joinImpaired(list []Impaired) string {
	var parts []string
	for _, imp := range list {
		parts = append(parts, fmt.Sprintf("%d %s", imp.Member, imp.How))
	}
	return strings.Join(parts, ", ")
}

func parseImpaired(text string) (list []Impaired, err error) {
	for _, part := range strings.Split(text, ", ") {
		id, how, _ := strings.Cut(part, " ")
		n, err := strconv.ParseUint(id, 10, 64)
		if err != nil {
			return nil, err
		}
		if how == "" || !slices.Contains(coresim.ImpairmentNames[:], how) {
			return nil, fmt.Errorf("unknown impairment %q: must be down, deaf, mute or stalled", how)
		}
		list = append(list, Impaired{Member: n, How: how})
	}
	return list, nil
}

// WriteTo implements rafttest.Schedule.WriteTo.
func (s *Schedule) WriteTo(w io.Writer) (int64, error) {
	n, err := io.WriteString(w, s.String())
	return int64(n), err
}

// String implements rafttest.Schedule.String.
func (s *Schedule) String() string {
	var b strings.Builder
	b.WriteString(scheduleTitle + "\n")
	for _, set := range s.settings() {
		if v := set.Show(); v != "" {
			b.WriteString(set.Name + ": " + v + "\n")
		}
	}
	b.WriteByte('\n')
	for i := range s.Actions {
		b.WriteString(s.Actions[i].String() + "\n")
	}
	return b.String()
}

// Parse implements rafttest.ParseSchedule.
func Parse(r io.Reader) (*Schedule, error) {
	whole, err := textfile.ReadFrom("the text", r, textfile.Large)
	if errors.Is(err, textfile.ErrNotText) || errors.Is(err, textfile.ErrTooLarge) {
		return nil, fmt.Errorf("%w: %w", ErrSchedule, err)
	} else if err != nil {
		return nil, err
	}
	whole = textfile.UnifyLineEnds(whole)
	lines := countLines(whole)
	if lines > mostLines {
		return nil, fmt.Errorf("%w: the text has %d lines, more than the limit of %d", ErrSchedule, lines, mostLines)
	}
	s := &Schedule{}
	settings := s.settings()
	titled, head, line := false, true, 0
	for text := range strings.Lines(whole) {
		line++
		text = strings.TrimSpace(text)
		var err error
		switch {
		case strings.HasPrefix(text, "#"), text == "" && !titled:
		case !titled:
			titled = true
			if text != scheduleTitle {
				err = fmt.Errorf("the schedule does not begin with %q", scheduleTitle)
			}
		case text == "":
			head = false
		case head:
			name, value, _ := strings.Cut(text, ": ")
			i := slices.IndexFunc(settings, func(set coresim.Setting) bool { return set.Name == name })
			if i < 0 {
				err = unknownSetting(name, settings)
			} else {
				err = settings[i].Read(value)
			}
		default:
			var a coresim.Action
			if a, err = coresim.ParseAction(text); err == nil {
				s.Actions = append(slices.Grow(s.Actions, lines-len(s.Actions)), a)
			}
		}
		if err != nil {
			return nil, fmt.Errorf("%w: line %d: %w", ErrSchedule, line, err)
		}
	}
	if !titled {
		return nil, fmt.Errorf("%w: the text is empty; pass the contents of a schedule.txt that Check or Report has written", ErrSchedule)
	}
	return s, nil
}

// mostLines limits the memory for the actions, each of which needs far more than its line.
const mostLines = 20_000_000

// countLines leaves out blank lines and comments.
func countLines(text string) (n int) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			n++
		}
	}
	return n
}

func unknownSetting(name string, settings []coresim.Setting) error {
	var names []string
	for _, set := range settings {
		names = append(names, set.Name)
	}
	return fmt.Errorf("unknown setting %.60q: must be one of %s", name, strings.Join(names, ", "))
}
