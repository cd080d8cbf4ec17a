package member

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/raft/raft/internal/sys/notify"
	"github.com/raft/raft/raftexample/api"
	"github.com/raft/raft/raftexample/internal/certs"
	"github.com/raft/raft/raftexample/raftnode"
)

// A member that has lost its data must not start again under its id. It has forgotten its votes and
// entries, and could help to elect a leader that lacks acknowledged writes.
//
// To detect such a loss, each new data directory gets a random number, which the code calls the life
// of the member. Before a member starts for the first time, it introduces itself to the others: it
// sends them its id and its life. They store this life, and refuse any other life of the same id. The
// member starts when a majority of the others has stored its life and none has refused it.
//
// A member that has lost its data comes back with a new life, and needs such a majority again. Any two
// majorities have a member in common. That member has stored the old life, and refuses the new one.
//
// A new member also stores the lives that the others know. So these lives are still known when the
// first members are gone.
//
// Some members miss the introduction, because they are down, or do not exist yet.
// So every running member also introduces itself to members that do not know it yet.

const (
	livesPath = peerPrefix + "/lives"
	// introductionPause is the time between a new member's attempts to introduce itself.
	introductionPause = 200 * time.Millisecond
	// introductionLogPause is the time between log lines about members that have not answered.
	introductionLogPause = 10 * time.Second
	// greetingPause is the time between a running member's attempts to introduce itself.
	greetingPause = 10 * time.Second
)

func newLife() string { return rand.Text() }

var errOtherLife = errors.New("this member's id is already registered with a different data directory")

var errOtherCluster = errors.New("the peer has a different cluster name")

// welcome is the answer to a member that introduces itself.
type welcome struct {
	// Lives has the life of each known member. A life is the random number of a data directory.
	Lives map[uint64]string `json:"lives"`
	// Founders are the first members of the cluster, if they are known.
	Founders []uint64 `json:"founders"`
	// Members are the current members. The list is empty if the answering member has not started
	// yet.
	Members []api.Member `json:"members"`
}

// begin decides how the member starts: with a new cluster, by joining one, or from its data.
func (m *Member) begin(ctx context.Context, cfg *raftnode.Config) error {
	if m.storage.ConfState() == nil {
		cfg.Contacts = m.cfg.others()
	}
	if !m.storage.IsNew() {
		m.log.Info("restarting", "applied", m.storage.Applied())
		return nil
	}
	if err := m.awaitAdmission(ctx); err != nil {
		return err
	}
	if m.record.get().Joined {
		m.log.Info("joining a cluster")
		return nil
	}
	m.log.Info("starting as a member of a new cluster", "members", len(m.cfg.Cluster))
	cfg.Bootstrap = m.cfg.Cluster
	return nil
}

// awaitAdmission waits until this member may start. If the data directory is new, the member must
// first introduce itself to the others: see the top of this file.
func (m *Member) awaitAdmission(ctx context.Context) error {
	me := m.record.get()
	if me.Admitted {
		return nil // a majority of the others already knows this member's data directory
	}
	if err := m.checkMembership(ctx, me.Joined); err != nil {
		return err
	}
	in := introduction{others: m.cfg.others()}
	var told time.Time
	for {
		answers := m.introduce(ctx, in.others)
		if ctx.Err() != nil && len(in.silent) == 0 {
			return fmt.Errorf("startup was interrupted: %w", ctx.Err())
		}
		if ctx.Err() != nil {
			return fmt.Errorf("startup was interrupted while waiting for a response from members %v: %w", in.silent, ctx.Err())
		}
		if err := m.welcomed(&in, answers); err != nil {
			return err
		}
		m.forgetRemoved(ctx, &in)
		unasked := !me.Joined && m.needsRequest(answers)
		if in.done(me.Joined) && !unasked {
			return m.record.update(func(me *identity) {
				me.Admitted = true
				if !me.Joined {
					me.Founders = ids(m.cfg.Cluster)
				}
			})
		}
		if unasked {
			m.waitFor(noRequest)
		} else {
			m.waitFor(in.missing())
		}
		if time.Since(told) >= introductionLogPause {
			told = time.Now()
			m.logWaiting(&in, unasked)
		}
		_ = notify.Sleep(ctx, introductionPause)
	}
}

func (m *Member) logWaiting(in *introduction, unasked bool) {
	if unasked {
		m.log.Warn(noRequest, "dir", m.cfg.Dir)
	}
	switch {
	case errors.Is(in.why, errOtherCluster):
		m.log.Warn("waiting for members that have a different cluster name: to join them, restart this member with "+
			"--cluster-name set to their cluster's name",
			"cluster-name", m.cfg.ClusterName, "missing", in.silent, "why", in.why)
	case len(in.silent) > 0:
		m.log.Info("startup is waiting until most of the other members know this new one: they must register its data "+
			"directory, so that a later loss of its data can be detected", "missing", in.silent, "why", in.why)
	case !unasked:
		m.log.Info("waiting for a running member to send the list of members")
	}
}

// introduction is the progress of a new member that introduces itself to the others.
type introduction struct {
	// others are the members to which this one introduces itself. Their answers may add more
	// members.
	others       []api.Member
	knownByCount int      // the number of other members that know this new one
	silent       []uint64 // the ids of the members that do not know it yet
	why          error    // the error of one of the silent members, preferably errOtherCluster
	// hasMemberList is true after a running member has answered with the list of members.
	hasMemberList bool
}

// done reports whether the new member may start: a majority of the others must know it. A joining
// member must also have received the list of members, because its command line may omit some.
func (in *introduction) done(joined bool) bool {
	return 2*in.knownByCount > len(in.others) && (in.hasMemberList || !joined) || len(in.others) == 0
}

// missing describes what the member waits for.
func (in *introduction) missing() string {
	if len(in.silent) == 0 {
		return "this member is joining the cluster, and is waiting for a running member to send the list of members"
	}
	return fmt.Sprintf("this member is new, and is waiting for a majority of the others to register it: members %v have not done so", in.silent)
}

// welcomed records the answers to an introduction. It returns an error if this member must not start.
func (m *Member) welcomed(in *introduction, answers []introduced) error {
	in.knownByCount, in.silent, in.why = 0, nil, nil
	me := m.record.get()
	for _, a := range answers {
		switch {
		case errors.Is(a.err, errOtherLife):
			return usagef("cluster %q has registered member %d with other data than the files in %s, "+
				"and may rely on the original files: restore them, or replace this member by a new one with another id and an empty data directory",
				m.cfg.ClusterName, m.cfg.ID, m.cfg.Dir)
		case a.err != nil:
			in.silent = append(in.silent, a.to)
			if !errors.Is(in.why, errOtherCluster) {
				in.why = a.err
			}
			continue
		case !me.Joined && len(a.Founders) > 0 && !slices.Contains(a.Founders, m.cfg.ID):
			return usagef("cluster %q exists, and was bootstrapped without member %d: start it with --join", m.cfg.ClusterName, m.cfg.ID)
		}
		in.knownByCount++
		in.hasMemberList = in.hasMemberList || len(a.Members) > 0
		for _, other := range a.Members {
			if other.ID != m.cfg.ID && !contains(in.others, other.ID) {
				in.others = append(in.others, other)
			}
		}
		if err := m.record.learn(a.Lives, a.Founders); err != nil {
			return err
		}
	}
	return nil
}

// forgetRemoved stops waiting for members that were removed from the cluster. --cluster may still
// list such members, but they never answer. Only running members know of removals, so forgetRemoved
// does nothing until a running member has answered.
func (m *Member) forgetRemoved(ctx context.Context, in *introduction) {
	if !in.hasMemberList {
		return
	}
	for _, id := range slices.Clone(in.silent) {
		if _, err := m.peers.anyMembership(ctx, in.others, id); errors.Is(err, raftnode.ErrRemoved) {
			in.silent = slices.DeleteFunc(in.silent, func(other uint64) bool { return other == id })
			in.others = slices.DeleteFunc(in.others, func(other api.Member) bool { return other.ID == id })
		}
	}
}

// checkMembership returns an error if this member was removed, or if it is not in the cluster and
// was started without --join.
func (m *Member) checkMembership(ctx context.Context, joined bool) error {
	// This member may start even if no other member answers, because they may all be down.
	members, err := m.peers.anyMembership(ctx, m.cfg.others(), m.cfg.ID)
	switch {
	case errors.Is(err, raftnode.ErrRemoved):
		return usagef("member %d was removed from cluster %q, and ids are never used again: add a new member with an id that was never used, and give it an empty data directory",
			m.cfg.ID, m.cfg.ClusterName)
	case err == nil && !joined && !contains(members, m.cfg.ID):
		return usagef("cluster %q exists and member %d is not in it: add it with POST /members/%d?learner=true, with %s as the body, then start it with --join",
			m.cfg.ClusterName, m.cfg.ID, m.cfg.ID, m.cfg.self().URL)
	}
	return nil
}

// greetOthers introduces this running member to members that do not know it yet, until ctx ends.
func (m *Member) greetOthers(ctx context.Context) {
	knownTo := map[uint64]bool{}
	m.greet(ctx, knownTo)
	notify.Every(ctx.Done(), greetingPause, func() { m.greet(ctx, knownTo) })
}

// greet introduces this member to all members that are not in knownTo yet. When a member answers,
// greet adds that member to knownTo.
func (m *Member) greet(ctx context.Context, knownTo map[uint64]bool) {
	others := slices.DeleteFunc(m.node.Members(), func(o api.Member) bool {
		return o.ID == m.cfg.ID || o.URL == "" || knownTo[o.ID]
	})
	for _, a := range m.introduce(ctx, others) {
		switch {
		case a.err == nil:
			knownTo[a.to] = true
		case errors.Is(a.err, errOtherLife):
			knownTo[a.to] = true
			m.log.Error("a peer has registered this member's id with other data (a different data directory): this member keeps "+
				"running, but that peer will refuse a restart with an empty data directory", "to", a.to)
		default:
			m.log.Debug("failed to register this member with a peer", "to", a.to, "err", a.err)
		}
	}
}

// introduced is the result of an introduction to one member: its answer, or an error.
type introduced struct {
	to uint64
	welcome
	err error
}

// introduce introduces this member to the others in parallel, and returns their answers.
func (m *Member) introduce(ctx context.Context, others []api.Member) []introduced {
	query := url.Values{"member": {strconv.FormatUint(m.cfg.ID, 10)}, "life": {m.record.get().Life}}
	return askAll(others, func(other api.Member) introduced {
		a := introduced{to: other.ID}
		status, err := m.peers.askJSON(ctx, http.MethodPost, other.URL+livesPath+"?"+query.Encode(), &a.welcome)
		switch status {
		case http.StatusConflict:
			a.err = errOtherLife
		case http.StatusPreconditionFailed:
			a.err = fmt.Errorf("%w: %w", errOtherCluster, err)
		default:
			a.err = err
		}
		return a
	})
}

// serveLives answers members that introduce themselves, even before this member has started.
func (m *Member) serveLives(w http.ResponseWriter, r *http.Request) {
	id, err := strconv.ParseUint(r.URL.Query().Get("member"), 10, 64)
	life := r.URL.Query().Get("life")
	if err != nil || id == 0 || life == "" || len(life) > maxLife {
		http.Error(w, "the query needs the parameters member (a member id) and life (the random id of that member's data directory)", http.StatusBadRequest)
		return
	}
	if m.security.peers != nil {
		if err := certs.VerifyMember(*r.TLS, m.security.cluster, id); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
	}
	if err := m.record.note(id, life); err != nil {
		m.log.Warn("refused to register another member's data directory", "id", id, "why", err)
		status := http.StatusServiceUnavailable
		if errors.Is(err, errOtherLife) {
			status = http.StatusConflict
		}
		http.Error(w, err.Error(), status)
		return
	}
	me := m.record.get()
	answer := welcome{Lives: me.Lives, Founders: me.Founders}
	if m.forPeers.Load() != nil {
		answer.Members = m.node.Members()
	}
	m.answer(w, r, answer)
}

func ids(members []api.Member) []uint64 {
	all := make([]uint64, len(members))
	for i, m := range members {
		all[i] = m.ID
	}
	return all
}
