package machine

import "slices"

// In a plan with onRequest, an operator asks one server for each bootstrap. In other plans, every start has a request.

const (
	onRequestSign = ", bootstraps on request"
	// requestPeriod is long enough for a bootstrap that does not wait.
	requestPeriod = 8 * stepsPerTick
)

// bootstrapsOnRequest decides whether a new plan gets onRequest.
func (p *machinePlan) bootstrapsOnRequest() bool {
	const salt = 720
	return p.noise(salt)%4 == 0
}

// requestBootstrap asks a server now and then, if no disk holds a cluster and no server has a request. It notes the
// disks that may have heard of a request.
func (r *peersRun) requestBootstrap() {
	const salt = 721
	hasBegun := func(s *peerServer) bool { return s.begun }
	hasRequest := func(s *peerServer) bool { return s.sim != nil && s.asked && !s.begun }
	s := r.servers[r.plan.noise(uint64(r.now), salt)%uint64(len(r.servers))]
	isDue := r.now%requestPeriod == 0 && s.sim != nil
	if isDue && !slices.ContainsFunc(r.servers, hasBegun) && !slices.ContainsFunc(r.servers, hasRequest) {
		s.host.sim.Bootstrap()
		s.asked, s.host.active = true, true
	}
	if slices.ContainsFunc(r.servers, hasRequest) {
		for _, s := range r.servers {
			r.sawRequest[s.id] = true
		}
	}
}

// checkRequested is called with the first member of a new cluster.
func (r *peersRun) checkRequested(s *peerServer) {
	if r.plan.onRequest && !r.sawRequest[s.id] {
		r.fail(OneHistory, "%v bootstraps a cluster, although no server has had a request since it got its disk", s)
	}
}
