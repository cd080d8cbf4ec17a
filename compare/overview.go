package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// topic is a row of the overview. It stands for all comparable rows of the full table, so that none can be singled out.
type topic struct {
	work, beside string
	// rows matches the first cell of these rows.
	rows string
}

const (
	etcdRaft   = "etcd's raft"
	etcdAtBest = "etcd's raft, batched by its caller if that is faster"
	bestOfBoth = "the better of hashicorp/raft and dragonboat"
)

var topics = []topic{
	{"**The core** in the tutorial, with `raftlog` and `rafthttp`, on disks and sockets: writes of 1 to 512 clients", etcdAtBest, "`stack-"},
	{"The core in memory, with simulated round trips of 100 ms: mean time of steady writes, with as many appends in flight", etcdRaft, "`far-steady`"},
	{"… if etcd's raft allows more appends in flight, or its caller batches", etcdRaft, "^… mean, if etcd's"},
	{"The core in memory, with the default window and simulated round trips of 100 ms: slowest write in a burst of 150 to 250", etcdRaft, "`far-bursts`"},
	{"`Node` in memory, with simulated round trips of 100 ms: failovers, median and p99", etcdRaft, "`far-failover`|^… median failover"},
	{"The core in memory: linearizable reads of 1 or 64 clients, without leases", etcdAtBest, "`reads-"},
	{"The core in memory: proposals", etcdAtBest, "^the core in memory: a proposal"},
	{"The core with `BackgroundFetch`: slowest write while a follower catches up from a simulated slow disk", etcdRaft, "`coldlog-"},
	{"Memory of an idle `Node`", etcdRaft, "^memory of an idle `Node`"},
	{"Memory of an idle `RawNode`", etcdRaft, "^memory of an idle `RawNode`"},
	{"CPU time of an idle tick", etcdRaft, "^… tick of a leader"},
	{"**`replica`** with its defaults, on disks and sockets: small writes to one group", bestOfBoth, "`(service-|protobuf-|apart-1x|ordered-)"},
	{"`replica` on disks and sockets: large commands or states", bestOfBoth, "`(state|size)-"},
	{"`replica` on disks and sockets, with round trips of 2 ms: 90 % reads, which in hashicorp/raft are not strictly linearizable", bestOfBoth, "^… (calls, if 90 % are reads|90 % reads)"},
	{"… if hashicorp/raft reads strictly, with `Barrier`", bestOfBoth, "^… the same.* with `Barrier`"},
	{"`replica` on disks and sockets: pause when the leader falls silent", bestOfBoth, "`freeze-equal`"},
	{"`replica` on disks and sockets: writes to 64 groups", "dragonboat", "`apart-64x512`"},
}

// ratioRow matches a row of the full table, with its first cell, the ratio of its medians, and the range of its rounds.
var ratioRow = regexp.MustCompile(`(?m)^\| ([^|]+) \|.*\| \**([\d.,]+)×(?: \(([\d.,]+)–([\d.,]+)\))?[^|]*\|$`)

// overview returns the short table with which the figures begin. It reads the full table
// instead of results, so that a test can check the page.
func overview(table string) string {
	text := "| work | compared with | times better |\n|---|---|---:|\n"
	for _, t := range topics {
		ratios := t.ratios(table)
		if len(ratios) == 0 {
			continue
		}
		ends := []string{formatRatio(ratios[0]), formatRatio(ratios[len(ratios)-1])}
		text += fmt.Sprintf("| %s | %s | %s |\n", t.work, t.beside, strings.Join(slices.Compact(ends), " to "))
	}
	return text
}

// ratios returns those of the topic's rows, the lowest first. A tie has the ratio 1.
func (t topic) ratios(table string) (ratios []string) {
	rows := regexp.MustCompile(t.rows)
	for _, row := range ratioRow.FindAllStringSubmatch(table, -1) {
		if !rows.MatchString(row[1]) {
			continue
		}
		ratio, lowest, highest := row[2], cmp.Or(row[3], row[2]), cmp.Or(row[4], row[2])
		if isTie := parseRatio(lowest) <= 1 && parseRatio(highest) >= 1; isTie {
			ratio = "1"
		}
		ratios = append(ratios, ratio)
	}
	slices.SortFunc(ratios, func(a, b string) int { return cmp.Compare(parseRatio(a), parseRatio(b)) })
	return ratios
}

func parseRatio(ratio string) float64 {
	value, _ := strconv.ParseFloat(strings.ReplaceAll(ratio, ",", ""), 64) // package measure has formatted it
	return value
}

// formatRatio names a tie, and makes a loss bold.
func formatRatio(ratio string) string {
	if parseRatio(ratio) == 1 {
		return "a tie"
	}
	if parseRatio(ratio) < 1 {
		return "**" + ratio + "×**"
	}
	return ratio + "×"
}
