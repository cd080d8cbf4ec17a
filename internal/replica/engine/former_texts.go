package engine

import (
	"strings"

	"github.com/raft/raft/internal/replica/phrase"
	"github.com/raft/raft/internal/replica/private"
)

// Release 0.14 puts a state machine's message into its own texts, and that may quote a command. Only this file reads them.

// formerTexts are the words around a message in a status of 0.14. If after is empty, the message ends the text.
var formerTexts = []struct{ before, after string }{
	{"the state of this member is corrupt (", "), and "},
	{string(phrase.Flawed) + " cannot be read (", "), so calls "},
	{string(phrase.Flawed) + " is corrupt (", "), so calls "},
	{"this member could not read its state for the last consistency check: ", ""},
}

// dropFormerMessages takes the messages out of a status that a member of 0.14 has sent.
func (s *Status) dropFormerMessages() {
	s.Unready = withoutFormerMessage(s.Unready)
	for i, warning := range s.Warnings {
		s.Warnings[i] = withoutFormerMessage(warning)
	}
}

func withoutFormerMessage(text string) string {
	for _, t := range formerTexts {
		if rest, found := strings.CutPrefix(text, t.before); found {
			end := strings.LastIndex(rest, t.after) // the message may have these words, too
			if end < 0 {
				end = len(rest)
			}
			return t.before + private.Placeholder + rest[end:]
		}
	}
	return text
}

// StoredCause returns the error for the text in a marker file, which 0.14 may have written.
func StoredCause(text string) error {
	const applying = "replica: applying command"
	if before, _, quotes := strings.Cut(text, applying+` "`); quotes {
		text = before + applying
	}
	return private.FromText(text)
}
