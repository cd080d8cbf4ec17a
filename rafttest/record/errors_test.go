package record

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/raft/raft"
	"github.com/raft/raft/raftpb"
)

// startedBy is like started, but the recording names this version of the library.
func startedBy(t *testing.T, version string) []byte {
	start := started(t)
	at := bytes.IndexByte(start, byte(recInitialState))
	own := len(libraryVersion())
	require.Equal(t, append([]byte{byte(own)}, libraryVersion()...), start[at-own-1:at])
	named := append(bytes.Clone(start[:at-own-1]), byte(len(version)))
	return append(append(named, version...), start[at:]...)
}

func TestReplayComparesKindsAlwaysAndTextsInOneVersion(t *testing.T) {
	_, same := newRawNode(t).ReadIndex()
	reworded := &raft.ReadDroppedError{Reason: "in other words"}
	otherKind := &raft.CampaignError{Reason: "no leader is known"}
	for _, tt := range []struct {
		name                   string
		format                 byte
		recordedBy, replayedBy string
		recorded               error
		differs                bool
	}{
		{"the same error", formatVersion, "v1.0.0", "v1.0.0", same, false},
		{"another text in one version", formatVersion, "v1.0.0", "v1.0.0", reworded, true},
		{"another text in another version", formatVersion, "v1.0.0", "v1.1.0", reworded, false},
		{"another text in development builds", formatVersion, "(devel)", "(devel)", reworded, false},
		{"another text in modified builds", formatVersion, "v1.0.0+dirty", "v1.0.0+dirty", reworded, false},
		{"another text in unknown versions", formatVersion, "", "", reworded, false},
		{"another kind in one version", formatVersion, "v1.0.0", "v1.0.0", otherKind, true},
		{"another kind in another version", formatVersion, "v1.0.0", "v1.1.0", otherKind, true},
		{"another kind in development builds", formatVersion, "(devel)", "(devel)", otherKind, true},
		{"another text in format 4", 4, "v0.12.0", "v1.0.0", reworded, false},
		{"another text in format 4, under the same name", 4, "v0.0.0", "v0.0.0", reworded, false},
		{"no error in format 4", 4, "v0.12.0", "v1.0.0", nil, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			kind, value := (&Step{Input: Input{Kind: KindReadIndex}, Err: tt.recorded}).result(true)
			made := append(startedBy(t, tt.recordedBy), byte(KindReadIndex), byte(kind))
			if kind == recDigest {
				made = binary.LittleEndian.AppendUint64(made, value)
			} else {
				made = binary.AppendUvarint(made, value)
			}
			file := framed(made)
			file[len(magic)] = tt.format

			_, errReplay := (&player{in: newReader(bytes.NewReader(file)), version: tt.replayedBy}).run()
			_, errTrace := traceWith(bytes.NewReader(file), tt.replayedBy)
			for _, err := range []error{errReplay, errTrace} {
				if tt.differs {
					assert.ErrorAs(t, err, new(*DifferenceError))
				} else {
					assert.NoError(t, err)
				}
			}
		})
	}
}

func TestEachKindOfErrorHasItsOwnDigest(t *testing.T) {
	errs := append([]error{nil, errors.New("of a storage")}, sentinels...)
	for reason := raft.DropNoLeader; reason <= raft.DropTooLarge; reason++ {
		errs = append(errs, &raft.ProposalDroppedError{Reason: reason})
	}
	seen := map[digest]bool{}
	for _, err := range errs {
		seen[digestOf(err)>>textBits] = true
	}
	assert.Len(t, seen, len(errs))
}

func TestErrorOfAStorageKeepsItsKindInAReplay(t *testing.T) {
	for _, sentinel := range sentinels {
		err := fmt.Errorf("of a storage: %w", sentinel)
		assert.Equal(t, digestOf(err), digestOf(&storedError{text: err.Error(), kinds: kindsOf(err)}), sentinel)
	}
}

func TestRewordedErrorHidesNoOtherDifferenceOfAReady(t *testing.T) {
	ready := func(err error, messages ...*raftpb.Message) Step {
		return Step{Input: Input{Kind: KindReady}, Ready: raft.Ready{Messages: messages, ReadStates: []raft.ReadState{{ID: 1, Err: err}}}}
	}
	p := &player{format: formatVersion, step: ready(&raft.ReadDroppedError{Reason: "new words"})}
	_, replayed := p.step.result(true)
	matches := func(s Step) bool {
		_, recorded := s.result(true)
		return p.matches(recorded, replayed)
	}
	old := &raft.ReadDroppedError{Reason: "old words"}
	assert.True(t, matches(ready(old)))
	assert.False(t, matches(ready(old, &raftpb.Message{})))
	assert.False(t, matches(ready(nil)))
}

func TestVersionOfAReplacedLibrary(t *testing.T) {
	for want, replacement := range map[string]*debug.Module{
		"v1.0.0":  nil,
		"v1.0.1":  {Path: "example.com/fork", Version: "v1.0.1"},
		"(devel)": {Path: "../raft", Version: "(devel)"},
	} {
		info := &debug.BuildInfo{Deps: []*debug.Module{{Path: modulePath, Version: "v1.0.0", Replace: replacement}}}
		assert.Equal(t, want, versionIn(info))
	}
}
