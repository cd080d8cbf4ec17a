package remote

import (
	"context"
	"net"
	"slices"
	"strings"

	"github.com/raft/raft/replica/admin"
)

// Own returns what the member that has answered says of itself.
func (a *Answer) Own() admin.Member {
	if i := slices.IndexFunc(a.Members, func(m admin.Member) bool { return m.ID == a.Asked }); i >= 0 {
		return a.Members[i]
	}
	return admin.Member{}
}

// Another returns a further member of the cluster that may give a backup, or nil.
func (f *Flags) Another(ctx context.Context, failed []*Answer) *Answer {
	first := failed[0]
	useless := func(a *Answer) bool {
		tried := slices.ContainsFunc(failed, func(f *Answer) bool { return f.Asked == a.Asked })
		return tried || a.rank() <= rankDiffers || a.Cluster != first.Cluster
	}
	given, _ := f.Endpoints() // they have been read before
	for _, all := range [][]*Endpoint{given, f.neighbours(first)} {
		if a, err := best(slices.DeleteFunc(askAll(ctx, all, f.Timeout), useless)); a != nil && err == nil {
			a.expected = ""
			return a
		}
	}
	return nil
}

// neighbours returns the likely URLs of the other members. The cluster knows only their addresses. So if the URL of
// this member has the host of its address, theirs are taken to differ only in the host. They get no token until they
// have named the cluster.
func (f *Flags) neighbours(a *Answer) (all []*Endpoint) {
	own, _, _ := net.SplitHostPort(a.Own().Address)
	if !strings.EqualFold(own, a.URL.Hostname()) || a.Cluster == "" {
		return nil
	}
	for _, m := range a.Members {
		host, _, err := net.SplitHostPort(m.Address)
		u := *a.URL
		u.Host = strings.TrimSuffix(net.JoinHostPort(host, u.Port()), ":")
		if err == nil && host != own && m.State != admin.StateSilent && !f.exposes(a.token, &u) {
			all = append(all, &Endpoint{URL: &u, Client: a.Client, program: a.program, token: a.token, expected: a.Cluster})
		}
	}
	return all
}

// AdviceOnOthers ends the error of a backup. It names the members that work, and were not asked.
func AdviceOnOthers(failed []*Answer) string {
	var up []string
	for _, m := range failed[0].Members {
		if m.State == admin.StateUp && !m.Differs && !slices.ContainsFunc(failed, func(f *Answer) bool { return f.Asked == m.ID }) {
			up = append(up, m.Address)
		}
	}
	if len(up) == 0 {
		return ""
	}
	return ". Use --url to try another member; these were up: " + strings.Join(up, ", ")
}
