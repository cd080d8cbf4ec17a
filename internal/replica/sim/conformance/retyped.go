package conformance

import (
	"bytes"
	"encoding"
	"encoding/json"
	"math/rand/v2"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/raft/raft/internal/replica/codec"
)

// Member.Do refuses a command with an int in an `any`, because JSON turns it into a float64. If the
// machine treats both alike, the flaw is in the test's commands or the program's callers, and not in
// the machine. So the checks go on with the command as it would arrive, and Begin logs the refusal.

// retype returns a refused command as it would arrive, if it differs only in such types.
func retype[C any](commands codec.Codec[C], given C) (arrived C, data []byte, ok bool) {
	switch any(given).(type) {
	case encoding.BinaryMarshaler, proto.Message:
		return arrived, nil, false
	}
	err := recovered(func() error {
		sent, err := json.Marshal(given)
		if err == nil {
			err = json.Unmarshal(sent, &arrived)
		}
		if err == nil {
			data, err = commands.Encode(0, arrived)
		}
		return err
	})
	list := differences(takeApart("", given, nil), takeApart("", arrived, nil))
	return arrived, data, err == nil && len(list) > 0 && !slices.ContainsFunc(list, func(d difference) bool { return !d.changesType() })
}

// Command returns a random command for a cluster.
func (t *Tester) Command(r *rand.Rand) any {
	c, _ := t.draw(r) // the cluster reports a command that cannot be encoded
	return c.value
}

// asGiven gives one copy the commands as they were given, and another as they arrive.
func (t *Tester) asGiven(s script) []finding {
	i := slices.IndexFunc(s.commands, func(c command) bool { return c.refusal != nil })
	if i < 0 {
		return nil
	}
	given := t.start()
	defer given.close()
	arrived := t.start()
	defer arrived.close()
	for n, cmd := range s.commands {
		have := arrived.apply(cmd)
		want := given.executeWith(cmd, func() (any, error) {
			if cmd.refusal == nil {
				return t.apply(given.machine, bytes.Clone(cmd.data))
			}
			return t.applyValue(given.machine, cmd.given), nil
		})
		if !Equal(want, have) {
			stop(commandChanges, n, "%v. So the result of %s is %s", s.commands[i].refusal, show(cmd.value), contrast(want, have))
		}
	}
	where := s.commands[i].refusal.Error() + ". So in the state"
	types := slices.DeleteFunc(differences(given.fields(), arrived.fields()), func(d difference) bool { return !d.changesType() })
	list := append(t.withoutLocal(types), t.compare(given.snapshot(), arrived.snapshot(), sameMeaning)...)
	return findings(list, commandChanges, len(s.commands), where)
}
