package replica

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAdmissionOfNewMembers(t *testing.T) {
	three := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
	five := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3", 4: "a:4", 5: "a:5"}
	fresh := func(founders map[uint64]string) *welcome { return &welcome{Founders: founders} }
	begun := func(founders, members map[uint64]string) *welcome {
		return &welcome{Begun: true, Founders: founders, Members: members}
	}
	for _, tt := range []struct {
		name     string
		id       uint64
		members  map[uint64]string
		answers  map[uint64]*welcome
		done     bool
		founders map[uint64]string
		why      string
	}{
		{"alone", 1, map[uint64]string{1: "a:1"}, nil, true, map[uint64]string{1: "a:1"}, ""},
		{"no answers", 1, three, nil, false, three,
			"no answer from member 2 at a:2, member 3 at a:3. Start them, too. If they run, this member may have been added " +
				"with another address than a:1: correct it with Move"},
		{"half of the others is no majority", 1, three, map[uint64]*welcome{2: fresh(three)}, false, three, "no answer from member 3 at a:3"},
		{"all are new", 1, three, map[uint64]*welcome{2: fresh(three), 3: fresh(three)}, true, three, ""},
		{"a majority of the others", 1, five, map[uint64]*welcome{2: fresh(five), 3: fresh(five), 4: fresh(five)}, true, five, ""},
		{"another configuration", 1, five, map[uint64]*welcome{2: fresh(five), 3: fresh(three), 4: fresh(five)}, false, five,
			"member 3 has other Members in its Config: map[1:a:1 2:a:2 3:a:3] instead of map[1:a:1 2:a:2 3:a:3 4:a:4 5:a:5]"},
		{"the others have begun without waiting", 3, three, map[uint64]*welcome{1: begun(three, three), 2: begun(three, three)}, true, three, ""},
		{"joining a cluster", 4, map[uint64]string{1: "a:1", 4: "a:4"}, map[uint64]*welcome{1: begun(three, three)}, false, three,
			"no answer from member 2 at a:2, member 3 at a:3"},
		{"joining a cluster that has changed", 5, map[uint64]string{1: "a:1", 4: "a:4", 5: "a:5"},
			map[uint64]*welcome{4: begun(three, map[uint64]string{4: "a:4"})}, true, three, ""},
		{"joining at the same time as another member", 5, map[uint64]string{1: "a:1", 5: "a:5"},
			map[uint64]*welcome{1: begun(map[uint64]string{1: "a:1"}, map[uint64]string{1: "a:1", 4: "a:4", 5: "a:5"}), 4: fresh(map[uint64]string{1: "a:1", 4: "a:4"})},
			true, map[uint64]string{1: "a:1"}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := newAdmission(tt.id, tt.members)
			a.answers = tt.answers
			done, why := a.evaluate()
			assert.Equal(t, tt.done, done)
			assert.Equal(t, tt.founders, a.founders)
			assert.Equal(t, tt.why, why)
		})
	}
}

// A member may tell others that it takes part only when its groupRecord is durable. Because of that
// answer, the others may wait for this member to start the log. If a crash then erased the record,
// this member could wait for them in turn, and the log would never start.
func TestAdmissionAnswerIsDurable(t *testing.T) {
	members := map[uint64]string{1: "a:1"}
	m := startEngineMember(t, typed[uint64](&sum{}), 1<<40, members, nil)
	m.step()
	introduce := func() (w welcome) {
		out := m.engine.step(&input{frames: []frame{{from: 2, kind: frameIntroduction}}})
		buf := *out.frames.to(route{host: 2})
		data := buf[bytes.IndexByte(buf, '{'):]
		require.NoError(t, json.Unmarshal(data, &w))
		return w
	}
	assert.Equal(t, welcome{Founders: members}, introduce())
	m.write()
	assert.Equal(t, welcome{Begun: true, Founders: members}, introduce())
}

// A new member must ignore answers that were meant for an earlier directory of its host. Such
// answers can arrive late, after the host has lost its disk.
func TestAdmissionIgnoresLateAnswers(t *testing.T) {
	members := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
	m := startEngineMember(t, typed[uint64](&sum{}), 1<<40, members, nil)
	m.step()
	m.engine.dirID = "present"
	answers := func(dirID string) []frame {
		data, err := json.Marshal(welcome{Founders: members, DirID: dirID})
		require.NoError(t, err)
		return []frame{{from: 2, kind: frameWelcome, data: data}, {from: 3, kind: frameWelcome, data: data}}
	}
	m.engine.step(&input{frames: answers("former")})
	assert.False(t, m.g.started)
	m.engine.step(&input{frames: answers("present")})
	assert.True(t, m.g.started)
}
