package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/raft/raft/replica"
)

type add struct {
	Key string
	By  int
}

// counters has the commands and snapshots of Counters in the tests of replica.
type counters map[string]int

func (c counters) Apply(a add) int {
	c[a.Key] += a.By
	return c[a.Key]
}

func (c counters) Snapshot() (func(io.Writer) error, error) {
	state, err := json.Marshal(c)
	return func(w io.Writer) error { return json.NewEncoder(w).Encode(json.RawMessage(state)) }, err
}

func (c counters) Restore(r io.Reader) error {
	clear(c)
	return json.NewDecoder(r).Decode(&c)
}

type member = replica.Member[counters, add, int]

func writeReplica(ctx context.Context, dir, backup string) expected {
	writeHosts(ctx, filepath.Join(dir, "hosts"))
	writeDamaged(ctx, filepath.Join(dir, "damaged"))
	return expected{
		"peers":   writeCluster(ctx, configs(filepath.Join(dir, "peers"), true), backup),
		"members": writeCluster(ctx, configs(filepath.Join(dir, "members"), false), backup),
	}
}

func openMembers(ctx context.Context, all []replica.Config) (a, b, c *member) {
	open := func(i int) *member { return must(replica.Open(ctx, all[i], counters{})) }
	a, b, c = open(0), open(1), open(2)
	check(a.Bootstrap(ctx))
	return a, b, c
}

func visit(ctx context.Context, m *member, times int) {
	for range times {
		must(m.Do(ctx, add{Key: "visits", By: 1}))
	}
}

// backUpOtherCluster writes the backup that writeCluster restores.
func backUpOtherCluster(ctx context.Context, file string) {
	dir := must(os.MkdirTemp("", "samples"))
	defer os.RemoveAll(dir)
	m := must(replica.Open(ctx, replica.Config{Dir: dir, ID: 1, Members: map[uint64]string{1: "127.0.0.1:0"}}, counters{}))
	must(m.Do(ctx, add{Key: "restored", By: 7}))
	must(m.Do(ctx, add{Key: "visits", By: 1000}))
	backUp(ctx, m, file)
	check(m.Close())
}

// writeCluster leaves its last state in the file backup.
func writeCluster(ctx context.Context, all []replica.Config, backup string) expected {
	a, b, c := openMembers(ctx, all)
	visit(ctx, a, 20)
	var ids []uint64
	for _, m := range []*member{a, b, c} {
		check(m.Snapshot(ctx))
		ids = append(ids, m.Status().ID)
	}
	visit(ctx, c, 20)
	check(a.Lead(ctx, ids[0]))
	check(c.Close())

	backUpOtherCluster(ctx, backup)
	other := must(os.Open(backup))
	check(a.Restore(ctx, other, counters{}))
	check(other.Close())
	visit(ctx, a, 2)
	want := expected{"Cluster": a.Status().Cluster, "IDs": ids, "ThreeVisitsAgo": a.Seen()}
	visit(ctx, a, 3)
	want["Latest"] = a.Seen()
	backUp(ctx, b, backup)
	check(b.Close())
	check(a.Close())
	return want
}

func writeHosts(ctx context.Context, dir string) {
	var hosts []*replica.Host
	for _, cfg := range configs(dir, false) {
		hosts = append(hosts, must(replica.NewHost(cfg)))
	}
	check(hosts[0].Bootstrap(ctx))
	for _, id := range []uint64{1, 2} {
		var members []*member
		for _, host := range hosts {
			members = append(members, must(replica.Start(ctx, host, replica.Group{ID: id}, counters{})))
		}
		visit(ctx, members[2], 5)
		check(members[0].Remove(ctx, 3))
		await(ctx, func() bool { return errors.Is(members[2].Err(), replica.ErrRemoved) })
		check(hosts[2].Remove(id))
		visit(ctx, members[0], 5)
		if id == 1 {
			returned := must(replica.Start(ctx, hosts[2], replica.Group{ID: id, Join: true}, counters{}))
			check(members[0].Add(ctx, 3, "c"))
			check(returned.Read(ctx, func(counters) {}))
		}
	}
	for _, host := range hosts {
		check(host.Close())
	}
}

func writeDamaged(ctx context.Context, dir string) {
	a, b, c := openMembers(ctx, configs(dir, false))
	visit(ctx, a, 5)
	check(c.Read(ctx, func(state counters) { state["visits"] = -1 }))
	for _, m := range []*member{a, b, c} {
		check(m.Snapshot(ctx))
	}
	check(a.Close())
	check(b.Close())
	c.ReportDamage(errors.New("the visits are negative"))
	await(ctx, func() bool { return len(must(filepath.Glob(filepath.Join(dir, "c", "replica.damaged-*")))) > 0 })
	check(c.Close())
}
