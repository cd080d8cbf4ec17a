package oldtext

import (
	"strings"

	"github.com/raft/raft/internal/replica/private"
)

// Release 0.14 puts a state machine's message into its own texts, and that may quote a command.

// surroundings are the words around a message in a status. If after is empty, the message ends the text.
var surroundings = []struct{ before, after string }{
	{corruptState, "), and "},
	{flawedState + " cannot be read (", "), so calls "},
	{flawedState + " is corrupt (", "), so calls "},
	{failedVerify, ""},
}

// WithoutMessage takes the state machine's message out of a text in a status.
func WithoutMessage(text string) string {
	for _, t := range surroundings {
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

// MarkerError returns the error for the text in a marker file.
func MarkerError(text string) error {
	const applying = "replica: applying command"
	if before, _, quotes := strings.Cut(text, applying+` "`); quotes {
		text = before + applying
	}
	return private.FromText(text)
}
