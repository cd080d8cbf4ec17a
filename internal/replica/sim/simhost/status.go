package simhost

import "github.com/raft/raft/internal/replica/engine"

// Status and MemberStatus have the fields of their namesakes in package replica.
type (
	Status       = engine.Status
	MemberStatus = engine.MemberStatus
)

// SurveyTicks is the longest time for which replica.Member.Survey waits.
const SurveyTicks = engine.ElectionTicks

// Status is like replica.Member.Status. Call it only after a Step.
func (m *Member) Status() Status { return m.worker.Engine().Status(m.group) }

// Survey is a call like replica.Member.Survey.
type Survey struct {
	member *Member
	survey engine.Survey
}

// Survey asks the other members for their status, with the next Step. The id must be new.
func (m *Member) Survey(id uint64) *Survey {
	s := &Survey{member: m, survey: engine.Survey{ID: id, Complete: make(chan struct{}, 1)}}
	m.worker.Event(func(e *engine.Engine) { e.BeginSurvey(m.group, &s.survey) })
	return s
}

// Depart is like Survey, but announces a stop, as a waiting ok-to-stop does.
func (m *Member) Depart(id uint64) *Survey {
	s := m.Survey(id)
	s.survey.Departure = &engine.Departure{}
	return s
}

// Complete reports whether all members have answered that are expected to.
func (s *Survey) Complete() bool { return len(s.survey.Complete) > 0 }

// AwaitDisks lets the survey wait for slow disks, as ok-to-stop does. Call it before the next Step.
func (s *Survey) AwaitDisks() { s.survey.Disks = engine.AwaitDisks }

// AwaitsDisks reports whether such a survey should go on for another SurveyTicks.
func (s *Survey) AwaitsDisks() bool { return s.member.worker.Engine().AwaitsDisks(&s.survey) }

// End returns the entry of the member that has asked.
func (s *Survey) End() (own Status) {
	for _, status := range s.member.worker.Engine().EndSurvey(&s.survey) {
		if status.ID == s.member.host.kernel.ID() {
			own = status
		}
	}
	if d := s.survey.Departure; d != nil && own.MustStay != "" {
		d.End()
	}
	return own
}

// Full reports whether the log cannot grow.
func (h *Host) Full() bool { return h.kernel.Log().Full() != nil }

// Explain says what keeps the member from answering calls. Call it only after a Step.
func (m *Member) Explain() string { return m.group.Explain(engine.CallCommand, 0, "") }
