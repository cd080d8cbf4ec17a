package confchange

import (
	"fmt"
	"slices"

	"github.com/raft/raft/raftpb"
)

// Error says which change is not legal, and why.
type Error struct {
	// Change describes the change in one line.
	Change string
	// Reason says in words what is wrong.
	Reason string
}

func (e *Error) Error() string { return fmt.Sprintf("cannot apply %s: %s", e.Change, e.Reason) }

// Describe describes a change for an error or the log. It leaves out the Context, which is the application's data.
func Describe(cc raftpb.ConfChangeI) string {
	if v1, ok := cc.(*raftpb.ConfChange); ok {
		return raftpb.DescribeConfChange(&raftpb.ConfChange{Id: v1.GetId(), Type: v1.GetType(), NodeId: v1.GetNodeId()})
	}
	v2 := cc.AsV2()
	return raftpb.DescribeConfChange(&raftpb.ConfChangeV2{Transition: v2.GetTransition(), Changes: v2.GetChanges()})
}

// Next returns the configuration after the change cc. Every change of a configuration goes through
// this function. It guarantees that each majority of c has a member in common with each majority of
// the result. An illegal change has no effect, and causes an *Error.
//
// There are three kinds of change. While c is joint, only the first kind is legal.
//   - A change with transition Auto and no parts (cc.Changes is empty) ends the joint
//     configuration.
//   - A change with transition Auto and one part takes effect in one step.
//   - Any other change begins a joint configuration, whose outgoing half is the voters of c. With
//     transition JointExplicit, the application decides when the joint configuration ends.
//     Otherwise AutoLeave is set.
//
// The parts of a change are applied in order, so the last part about a member wins. A part has no
// effect if it gives a member the role that the member already has, removes a non-member, is an
// UpdateNode, or names member 0.
func (c Config) Next(cc *raftpb.ConfChangeV2) (Config, error) {
	next, err := c.next(cc)
	if err != nil {
		return Config{}, &Error{Change: Describe(cc), Reason: err.Error()}
	}
	return next, nil
}

// follows reports whether c can be the configuration right after the change cc:
//   - c must be joint if cc begins a joint configuration, and must not be joint otherwise.
//   - If cc changes one member in one step, c must already include that change. So applying cc to c
//     again must either change nothing or be illegal.
func (c Config) follows(cc *raftpb.ConfChangeV2) bool {
	simple := cc.GetTransition() == raftpb.ConfChangeTransitionAuto && len(cc.GetChanges()) == 1
	switch {
	case cc.LeavesJoint() || simple && c.Joint():
		return !c.Joint()
	case !simple:
		return c.Joint()
	}
	again, err := c.next(cc)
	return err != nil || slices.Equal(again.Voters, c.Voters) && slices.Equal(again.Learners, c.Learners)
}

// Missing returns -1 if c can be the configuration after all these changes. Otherwise it returns
// the position of a change that c lacks. The configuration before the changes need not be known.
func (c Config) Missing(changes []*raftpb.ConfChangeV2) int {
	last := len(changes) - 1
	if last < 0 {
		return -1
	}
	if !c.follows(changes[last]) {
		return last
	}
	// Apply the changes to c again, skipping illegal ones. If the members stay the same, c already
	// includes every change.
	again := c
	for _, cc := range changes {
		if next, err := again.next(cc); err == nil {
			again = next
		}
	}
	if slices.Equal(again.Voters, c.Voters) && slices.Equal(again.learners(), c.learners()) {
		return -1
	}
	// The result differs from c. That does not prove that c lacks a change, because the loop above
	// skips changes that are illegal the second time. So check each member: its role in c must be
	// the one that its last change gave it.
	judged := map[uint64]bool{}
	for i := last; i >= 0; i-- {
		for _, part := range slices.Backward(changes[i].GetChanges()) {
			id := part.GetNodeId()
			if id == 0 || part.GetType() == raftpb.ConfChangeUpdateNode || judged[id] {
				continue
			}
			judged[id] = true
			if !c.has(part) {
				return i
			}
		}
	}
	return -1
}

// has reports whether c already gives a member the role that this part of a change asks for.
func (c Config) has(part *raftpb.ConfChangeSingle) bool {
	id := part.GetNodeId()
	votes := slices.Contains(c.Voters, id)
	learns := slices.Contains(c.learners(), id)
	switch part.GetType() {
	case raftpb.ConfChangeAddNode:
		return votes
	case raftpb.ConfChangeAddLearnerNode:
		return learns
	default:
		return !votes && !learns
	}
}

// learners returns the learners, including those in LearnersNext.
func (c Config) learners() []uint64 { return sorted(c.Learners, c.LearnersNext()) }

func (c Config) next(cc *raftpb.ConfChangeV2) (Config, error) {
	switch cc.GetTransition() {
	case raftpb.ConfChangeTransitionAuto:
	case raftpb.ConfChangeTransitionJointImplicit, raftpb.ConfChangeTransitionJointExplicit:
	default:
		return Config{}, fmt.Errorf("unknown ConfChangeTransition %d", int32(cc.GetTransition()))
	}
	switch auto := cc.GetTransition() == raftpb.ConfChangeTransitionAuto; {
	case cc.LeavesJoint():
		return c.leaveJoint()
	case c.Joint():
		return Config{}, fmt.Errorf("the configuration is joint; wait until that ends, or end an explicit one with an empty ConfChangeV2")
	case auto && len(cc.GetChanges()) == 1:
		return c.apply(cc.GetChanges())
	default:
		return c.enterJoint(cc)
	}
}

func (c Config) enterJoint(cc *raftpb.ConfChangeV2) (Config, error) {
	if len(c.Voters) == 0 {
		return Config{}, fmt.Errorf("there are no voters yet; add the first one with a single change, not a joint one")
	}
	c.Outgoing = &Outgoing{
		Voters:    c.Voters,
		AutoLeave: cc.GetTransition() != raftpb.ConfChangeTransitionJointExplicit,
	}
	return c.apply(cc.GetChanges())
}

func (c Config) leaveJoint() (Config, error) {
	if !c.Joint() {
		return Config{}, fmt.Errorf("an empty change ends a joint configuration, but the configuration is not joint")
	}
	for _, id := range c.LearnersNext() {
		c.Learners = with(c.Learners, id)
	}
	c.Outgoing = nil
	return c, nil
}

// apply applies the changes to the incoming half and the learners.
func (c Config) apply(changes []*raftpb.ConfChangeSingle) (Config, error) {
	for _, ch := range changes {
		id := ch.GetNodeId()
		if id == 0 {
			// An application cancels a single change by setting its node id to 0, as in etcd's
			// raft.
			continue
		}
		switch ch.GetType() {
		case raftpb.ConfChangeAddNode:
			c = c.remove(id)
			c.Voters = with(c.Voters, id)
		case raftpb.ConfChangeAddLearnerNode:
			c = c.remove(id).addLearner(id)
		case raftpb.ConfChangeRemoveNode:
			c = c.remove(id)
		case raftpb.ConfChangeUpdateNode:
		default:
			return Config{}, fmt.Errorf("unknown ConfChangeType %d", int32(ch.GetType()))
		}
	}
	if len(c.Voters) == 0 {
		return Config{}, fmt.Errorf("it would leave no voters")
	}
	return c, nil
}

// remove removes a member from the incoming voters and from the learners. The outgoing voters stay
// as they are while c is joint.
func (c Config) remove(id uint64) Config {
	c.Voters = without(c.Voters, id)
	c.Learners = without(c.Learners, id)
	return c.withLearnersNext(without(c.LearnersNext(), id))
}

// addLearner adds a learner. Call remove first. An outgoing voter keeps its vote until the joint
// configuration ends, and then becomes a learner.
func (c Config) addLearner(id uint64) Config {
	if slices.Contains(c.VotersOutgoing(), id) {
		return c.withLearnersNext(with(c.LearnersNext(), id))
	}
	c.Learners = with(c.Learners, id)
	return c
}

// withLearnersNext returns c with LearnersNext set to ids. If c is not joint, it returns c
// unchanged.
func (c Config) withLearnersNext(ids []uint64) Config {
	if c.Outgoing != nil {
		out := *c.Outgoing
		out.LearnersNext = ids
		c.Outgoing = &out
	}
	return c
}
