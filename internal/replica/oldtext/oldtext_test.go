package oldtext

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft"
	"github.com/raft/raft/internal/replica/base"
)

// The texts in this file are those of release 0.14. Never adapt them to the code.

func TestConnection(t *testing.T) {
	const refused = "replica: connection refused by member 2 at b: "
	const ended = "nothing answers at that address (EOF); the member there last responded by refusing a connection: " + refused
	const otherDir = refused + "member 1 is known by the data of another directory"
	for text, want := range map[string]base.Cause{
		"": "",
		"nothing answers at that address (EOF); start that member, or correct its address":               "unreachable",
		ended + "member 2 runs on an older copy of its directory: member 1 has heard of later writes":    "older-copy",
		refused + "it was recovered, and goes on without this member":                                    "recovered",
		ended + "it was recovered, and goes on without this member; keep it stopped":                     "recovered-stopped",
		"the address belongs to member 4 now, so member 2 has probably lost its disk; with Config.Peers": "successor",
		refused + "it is for member 2, but the connection reached member 3":                              "wrong-member",
		otherDir: "other-directory",
		otherDir + " (b leads to a host whose own address is c: check how that name resolves)":                        "unreachable",
		otherDir + ", and a member with that id has just responded at a: if both run, give this one an ID of its own": "duplicate-id",
	} {
		assert.Equal(t, want, Connection(text, ""), text)
	}
	assert.Equal(t, base.CauseRefused, Refusal("the handshake contains no data directory id", ""))
}

func TestStatus(t *testing.T) {
	for text, want := range map[string]base.Cause{
		"":                     "",
		"its state is damaged": "corrupt",
		"the state of this member is corrupt (a), and it is asking the other members": "corrupt",
		"a part of its state is damaged (a): if possible, run Recover":                "flawed",
		"a part of its state cannot be read (a), so calls that need it fail":          "flawed",
		"its disk has been busy with a write for 2s: check that disk":                 "disk-busy",
		"this member knows no leader, and has not for a long time":                    "long-without-leader",
		"this member knows no leader":                                                 "other",
		"its state machine's message: its state is damaged":                           "other",
	} {
		assert.Equal(t, want, Status(text, ""), text)
	}
	assert.EqualValues(t, "later", Status("its state is damaged", "later"), "a code wins over its text")
}

func TestWarningsGetOneCauseEach(t *testing.T) {
	const flaw = "a part of its state is corrupt"
	type causes = []base.Cause
	assert.Nil(t, Warnings(nil, nil))
	assert.Equal(t, causes{"other", "flawed"}, Warnings([]string{"a", flaw}, nil))
	assert.Equal(t, causes{"later", "other"}, Warnings([]string{flaw, "added"}, causes{"later"}))
	assert.Equal(t, causes{"flawed"}, Warnings([]string{flaw}, causes{"disk-full", "flawed"}))
}

func TestLoss(t *testing.T) {
	for text, want := range map[string]base.Cause{
		"":                                     "",
		"raft: data loss: a gap":               "data-loss",
		"raft: data loss: two histories exist": "two-histories",
		raft.ErrTwoHistories.Error():           "two-histories", // this release stores no code either
		"raft: data loss: member 1 runs on an older copy of its directory: member 2 has heard": "older-copy",
	} {
		assert.Equal(t, want, Loss(text), text)
	}
}
