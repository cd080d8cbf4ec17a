package admin

import (
	"fmt"
	"slices"

	"github.com/raft/raft/internal/replica/private"
	"github.com/raft/raft/replica"
)

// audience is true if the token or Options.Authorize has admitted a request. Only such a one sees the messages of state
// machines, which may quote data. They are added last, so that no advice depends on their words.
type audience bool

// quote returns a sentence with the state machine's message in err, or none. It begins with the given word.
func (admitted audience) quote(first string, err error) []string {
	if !admitted || private.In(err) == nil {
		return nil
	}
	return []string{first + " state machine's message: " + private.Message(err)}
}

// quoteGroups adds the messages to the problems of the groups, and the first few to the advice.
func (admitted audience) quoteGroups(all *Groups, statuses []replica.GroupStatus) {
	failures := map[ID]error{}
	for _, s := range statuses {
		if s.MachineError != nil {
			failures[ID(s.Group)] = s.MachineError
		}
	}
	var advised []string
	for i, g := range all.Groups {
		for _, sentence := range admitted.quote("the", failures[g.Group]) {
			if g.Problem != "" {
				all.Groups[i].Problem += "; " + sentence
			}
			if len(advised) < maxWarnings && !slices.Contains(advised, sentence) {
				advised = append(advised, sentence)
				all.Advice = append(all.Advice, fmt.Sprintf("In group %d, %s", g.Group, sentence))
			}
		}
	}
}
