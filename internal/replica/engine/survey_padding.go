package engine

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/raft/raft/internal/replica/belonging"
	"github.com/raft/raft/internal/replica/wire"
)

// A follower needs only small packets to store entries. If the network drops its large ones, nothing shows that until it
// leads. Then it has the longest log, so no other member can win its vote, and it can send its entries to none.
// So a survey asks each voter for a large frame, and MustStay does not rely on a voter whose frame fails to arrive.

// paddingBytes exceeds a packet of Ethernet.
const paddingBytes = 2 << 10

// padding is the content of that frame, a FrameStatus.
type padding struct {
	Survey  uint64
	Padding string
}

// paddings holds the voters from which a survey still wants a large frame.
type paddings struct {
	wanted belonging.IDs
	// promised have said that they have sent one. A member of 0.14 sends none.
	promised belonging.IDs
	// received holds Config.Received of each wanted voter, from the beginning of the survey.
	received map[uint64]uint64
}

func (p *paddings) isMissing(id uint64) bool { return p.wanted.Has(id) && p.promised.Has(id) }

// untestedVoters returns the other fit voters. An unfit member tests none: the fault may be its own, and must not keep it
// from stopping.
func (g *Group) untestedVoters() (ids belonging.IDs) {
	v := g.facts()
	if self := v.Member(v.Self); self == nil || g.health.Signs(v, self).Unfit() {
		return nil
	}
	for i, m := range v.Members {
		if m.ID != v.Self && g.members.IsVoter(m.ID) && !g.health.Signs(v, &v.Members[i]).Unfit() {
			ids.Add(m.ID)
		}
	}
	return ids
}

// AwaitsPadding reports whether a survey of package admin should take a second period, because a large frame is under way.
// Its connection may be new, and the handshakes with a distant member take several round trips.
func (s *Survey) AwaitsPadding() bool {
	return s.Disks != TestDisks && slices.ContainsFunc(s.awaited, s.paddings.isMissing)
}

// noteLargeFrames is called at each tick. The padding of a busy voter may wait behind its commands, which prove as much.
// Those from before the survey prove nothing.
func (g *Group) noteLargeFrames(s *Survey) {
	for _, id := range slices.Clone(s.paddings.wanted) {
		if g.engine.cfg.Received(id) != s.paddings.received[id] {
			g.toldPadding(id, s.ID)
		}
	}
}

func (g *Group) sendPadding(to, survey uint64) {
	data, _ := json.Marshal(padding{Survey: survey, Padding: strings.Repeat(".", paddingBytes)}) // cannot fail
	buf := g.engine.out.Frames.to(wire.Route{Host: to, Lane: wire.LaneProbe})
	*buf = wire.AppendData(*buf, g.target(), wire.FrameStatus, data)
}

// toldPadding notes that large packets of a member arrive.
func (g *Group) toldPadding(from, survey uint64) {
	for _, s := range g.engine.surveys {
		if s.ID == survey && s.group == g {
			s.paddings.wanted.Remove(from)
			g.passedTest(s, from)
		}
	}
}
