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
	bestOfBoth = "the better of hashicorp/raft and dragonboat"
)

var topics = []topic{
	{"**The core** on disks and sockets: writes of 1 to 512 clients", etcdRaft, "`stack-"},
	{"… round trips of 100 ms: mean of steady writes, with the same window", etcdRaft, "`far-steady`"},
	{"… the same, if etcd has a larger window or a caller that batches", etcdRaft, "^… mean, if etcd's"},
	{"… round trips of 100 ms: longest write of a burst", etcdRaft, "`far-bursts`"},
	{"… round trips of 100 ms: failovers, median and p99", etcdRaft, "`far-failover`|^… median failover"},
	{"… in memory: linearizable reads", etcdRaft, "`reads-"},
	{"… in memory: proposals", etcdRaft, "^the core in memory: a proposal"},
	{"… longest write while a follower catches up from a simulated slow disk", etcdRaft, "`coldlog-"},
	{"… memory of an idle `Node`", etcdRaft, "^memory of an idle `Node`"},
	{"… memory of an idle `RawNode`", etcdRaft, "^memory of an idle `RawNode`"},
	{"… tick without a heartbeat to send", etcdRaft, "^… tick of a leader"},
	{"**`replica`**: small writes to one group", bestOfBoth, "`(service-|protobuf-|apart-1x|ordered-)"},
	{"… large commands or states", "the same", "`(state|size)-"},
	{"… 90 % reads", "the same", "^… (calls, if 90 % are reads|90 % reads)"},
	{"… pause when the leader falls silent", "the same", "`freeze-equal`"},
	{"… writes to 64 groups", "dragonboat", "`apart-64x512`"},
}

// ratioRow matches a row of the full table, with its first cell and the ratio of its medians.
var ratioRow = regexp.MustCompile(`(?m)^\| ([^|]+) \|.*\| \**([\d.,]+)×[^|]*\|$`)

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

// ratios returns those of the topic's rows, the lowest first.
func (t topic) ratios(table string) (ratios []string) {
	rows := regexp.MustCompile(t.rows)
	for _, row := range ratioRow.FindAllStringSubmatch(table, -1) {
		if rows.MatchString(row[1]) {
			ratios = append(ratios, row[2])
		}
	}
	slices.SortFunc(ratios, func(a, b string) int { return cmp.Compare(parseRatio(a), parseRatio(b)) })
	return ratios
}

func parseRatio(ratio string) float64 {
	value, _ := strconv.ParseFloat(strings.ReplaceAll(ratio, ",", ""), 64) // package measure has formatted it
	return value
}

// formatRatio makes a loss bold.
func formatRatio(ratio string) string {
	if parseRatio(ratio) < 1 {
		return "**" + ratio + "×**"
	}
	return ratio + "×"
}
