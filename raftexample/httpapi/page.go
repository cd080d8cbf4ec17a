package httpapi

import (
	"context"
	"embed"
	"fmt"
	"net/http"
	"strings"

	"github.com/raft/raft/internal/cli/advice"
	"github.com/raft/raft/internal/cli/webpage"
	"github.com/raft/raft/raftexample/api"
)

//go:embed page
var pageFiles embed.FS

// pageDir is the path of the page's own files.
const pageDir = "/page/"

// Cluster is the answer to GET /cluster: the state of all members, as one member has collected it.
type Cluster struct {
	// Asked is the id of the member that got the request for /cluster.
	Asked uint64 `json:"asked"`
	// Now is the clock of the member that got the request, in milliseconds since 1970.
	Now int64 `json:"now"`
	// Members are sorted by id.
	Members []ClusterMember `json:"members"`
}

// ClusterMember is the state of one member.
type ClusterMember struct {
	api.Member
	// Report is the member's own report. If the member has not answered, Report is nil, and Error
	// has the reason.
	Report *Report `json:"report,omitempty"`
	Error  string  `json:"error,omitempty"`
}

// Report is a member's report about itself.
type Report struct {
	Status api.Status `json:"status"`
	// Activity has statistics for the last few completed seconds, newest first.
	Activity []Second `json:"activity"`
	// Elections has the most recent changes of the leader that this member has seen, newest first.
	Elections []Election `json:"elections"`
	// Clients is the URL at which the member serves clients.
	Clients string `json:"clients,omitempty"`
	Disk    Disk   `json:"disk"`
}

// Disk describes the disk with a member's data.
type Disk struct {
	// Used is the size of the database, and Free is the free disk space. Both are in bytes, and 0
	// if unknown.
	Used uint64 `json:"used_bytes"`
	Free uint64 `json:"free_bytes"`
	// Full: the member refuses writes that add data.
	Full bool `json:"full"`
	// Fsync and SlowestFsync are the mean and the longest duration of the log's syncs in the last
	// few minutes, in milliseconds. Both are 0 if there was no sync.
	Fsync        float64 `json:"fsync_ms"`
	SlowestFsync float64 `json:"slowest_fsync_ms"`
}

// Second has statistics of the reads and writes of keys during one second.
type Second struct {
	Served int `json:"served"`
	// Failed is the number of answers with status 5xx.
	Failed int `json:"failed"`
	// Mean and Slowest are the mean and the longest duration of successful requests, in milliseconds.
	Mean    float64 `json:"mean_ms"`
	Slowest float64 `json:"slowest_ms"`
}

// Election records a new leader, or the loss of a leader.
type Election struct {
	// At is the time in milliseconds since 1970, by the clock of the member that reports it.
	At int64 `json:"at"`
	// Leader is 0 if there is no known leader.
	Leader uint64 `json:"leader"`
	Term   uint64 `json:"term"`
}

// pages adds the web page that shows the cluster, and the routes that this page uses.
func (h *Handler) pages() {
	if h.opts.Cluster == nil {
		return
	}
	h.mux.Handle("/cluster", h.serve(methods{http.MethodGet: simple(h.getCluster)}))
	h.mux.Handle(pageDir, h.serve(methods{http.MethodGet: handled(http.HandlerFunc(servePage))}))
	h.mux.Handle("/{$}", h.serve(methods{http.MethodGet: handled(http.HandlerFunc(servePage))}))
}

func servePage(w http.ResponseWriter, r *http.Request) {
	name := strings.TrimPrefix(r.URL.Path, pageDir)
	if r.URL.Path == "/" {
		name = "page.html"
	}
	if !webpage.Serve(w, r, pageFiles, name) {
		http.NotFound(w, r)
	}
}

func (h *Handler) getCluster(ctx context.Context, w http.ResponseWriter, _ *http.Request) error {
	h.writeJSON(w, http.StatusOK, advise(h.opts.Cluster(ctx)))
	return nil
}

// advised is a Cluster with the texts that the page shows above its members.
type advised struct {
	Cluster
	Summary string   `json:"summary"`
	Alarm   bool     `json:"alarm"`
	Advice  []string `json:"advice"`
}

var remedies = advice.Remedies{
	Replace: "If a disk is gone, replace the member: “Replacing a member” in raftexample/docs/operating.md.",
	Recover: "If their disks are gone, read “Losing a majority” in raftexample/docs/operating.md first.",
}

func advise(c Cluster) advised {
	var majority advice.Cluster
	for _, m := range c.Members {
		name := fmt.Sprint(m.ID)
		if r := m.Report; r != nil && r.Status.Role == "leader" && r.Status.Term >= majority.Term {
			majority.Leader, majority.Term = name, r.Status.Term
		}
		if m.Role != api.RoleVoter {
			continue
		}
		if majority.Voters++; m.Report == nil {
			majority.Silent = append(majority.Silent, name)
		} else if m.Report.Disk.Full {
			majority.Full = append(majority.Full, name)
		}
	}
	a := advised{Cluster: c, Summary: majority.Summary(), Advice: majority.Advice(remedies)}
	a.Alarm = majority.Leader == "" || len(majority.Silent) > 0 || majority.Spare() < 0
	remedy := "Free disk space on that member, or delete keys: deletes and reads still work."
	if majority.Working() < majority.Needed() {
		remedy = "Free disk space on that member."
	}
	for _, m := range c.Members {
		if m.Report != nil && m.Report.Disk.Full {
			a.Advice = append(a.Advice, fmt.Sprintf("The disk of member %d is nearly full (%s free), so it refuses to write values. %s", m.ID, advice.Size(m.Report.Disk.Free), remedy))
		}
	}
	return a
}
