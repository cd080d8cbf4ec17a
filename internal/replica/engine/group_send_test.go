package engine

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/raft/raft/internal/replica/wire"
)

func TestLargeStatusAvoidsTheLaneOfHeartbeats(t *testing.T) {
	three := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3"}
	four := map[uint64]string{1: "a:1", 2: "a:2", 3: "a:3", 4: "a:4"}
	for _, test := range []struct {
		members map[uint64]string
		size    int
		bulk    bool
	}{{three, smallPacket, false}, {three, smallPacket + 1, true}, {four, 1, true}} {
		m := startEngineMember(t, test.members, founded(test.members))
		m.settle()
		m.g.sendData(2, wire.FrameStatus, make([]byte, test.size))
		sent := *m.engine.out.Frames.to(wire.Route{Host: 2, Lane: wire.LaneBulk})
		assert.Equal(t, test.bulk, len(sent) > 0, "%+v", test)
	}
}
