package admission

import "time"

const (
	// An overload is over after the time calm without a held or refused command, or after the time rest without any.
	calm, rest = 2 * time.Second, 50 * time.Millisecond
	// An overloaded member refuses with a margin, and that alone could keep the refusals going. So the overload also
	// ends if it was not proved again for the time proofLasts, or for two timeouts if that is longer.
	proofLasts = 8 * time.Second
)

// overload tells lasting overload from a few unlucky commands.
type overload struct {
	// lost is the work of the commands that were too late, as of lostAt. It fades by a twentieth of the time that passes.
	lost, lostAt time.Duration
	// These are the moments at which the overload, its proof and the warning end.
	ends, proofEnds, warningEnds time.Duration
}

func (o *overload) lasts(now time.Duration) bool { return now < min(o.ends, o.proofEnds) }

func (o *overload) prove(now, timeout time.Duration) {
	o.ends = now + calm
	o.proofEnds = now + max(proofLasts, 2*timeout)
}

func (o *overload) prolong(now time.Duration) {
	if o.lasts(now) {
		o.ends = now + calm
	}
}

func (o *overload) end() { o.ends = 0 }

// noteLoss takes commands that were too late. Work for an eighth of their timeout proves an overload.
func (o *overload) noteLoss(now, work, timeout time.Duration) {
	o.lost = max(0, o.lost-(now-o.lostAt)/20) + work
	o.lostAt = now
	if o.lost >= timeout/8 {
		o.lost = 0
		o.prove(now, timeout)
	}
}

func (o *overload) noteRefusal(now, work, timeout time.Duration) {
	if o.lasts(now) {
		o.ends = now + calm
		o.warningEnds = now + calm
	} else {
		o.noteLoss(now, work, timeout)
	}
}

// Sheds reports whether this member has lately refused or passed over commands, because it was overloaded.
func (g *Gate) Sheds(now time.Duration) bool {
	return now < g.overload.warningEnds || g.holds && g.leaving.lasts(now)
}
