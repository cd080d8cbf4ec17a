package main

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// "raftctl backup --keep" has no lock and no index file. All that it knows is in the names of its files:
//
//	CLUSTER-SERIES-NUMBER-TIME-iINDEX-CHECKSUM.backup
//
// The number orders the backups, because a clock may be wrong. The time is only for people. The checksum shows that a
// file is still as the command wrote it.
//
// A cluster keeps its id if all members go back to disk images, but its log index falls. The earlier backups then have
// commands that no later one has. So a lower index begins a new series, and a series prunes only its own files.
//
// A run deletes only files with a lower number than that of its own, complete backup. So the file with the highest
// number always stays, however many runs overlap.

// divergedSuffix ends the name of a backup from a diverged member, so that no run counts or deletes it.
const divergedSuffix = ".diverged"

// backupName holds the parts of such a name. In the name of a temporary file, only the cluster and the number are set.
type backupName struct {
	cluster               string
	series, number, index uint64
	time, sum             string
	partial               string // the random part in the name of a temporary file
}

const clusterPattern = `[0-9a-f]{16}`

var (
	clusterID    = regexp.MustCompile(`^` + clusterPattern + `$`)
	completeName = regexp.MustCompile(`^(` + clusterPattern + `)-(\d{1,18})-(\d{6,18})-(\d+T\d{6}Z)-i(\d+)-([0-9a-f]{12})\.backup$`)
	partialName  = regexp.MustCompile(`^(` + clusterPattern + `)-(\d{6,18})\.(\d+)\.partial$`)
)

// prefix begins the name of the temporary file.
func (n backupName) prefix() string { return fmt.Sprintf("%s-%06d", n.cluster, n.number) }

func (n backupName) String() string {
	if n.partial != "" {
		return n.prefix() + "." + n.partial + ".partial"
	}
	return fmt.Sprintf("%s-%d-%06d-%s-i%d-%s.backup", n.cluster, n.series, n.number, n.time, n.index, n.sum)
}

// parseBackupName accepts only a name that String returns.
func parseBackupName(name string) (n backupName, ok bool) {
	number := func(digits string) uint64 {
		value, _ := strconv.ParseUint(digits, 10, 64) // after an overflow, String returns another name
		return value
	}
	if m := completeName.FindStringSubmatch(name); m != nil {
		n = backupName{cluster: m[1], series: number(m[2]), number: number(m[3]), time: m[4], index: number(m[5]), sum: m[6]}
	} else if m := partialName.FindStringSubmatch(name); m != nil {
		n = backupName{cluster: m[1], number: number(m[2]), partial: m[3]}
	}
	return n, n.cluster != "" && n.String() == name
}

// backupFiles are the files of one cluster in one directory.
type backupFiles []backupName

func (files backupFiles) complete() backupFiles {
	return slices.DeleteFunc(slices.Clone(files), func(f backupName) bool { return f.partial != "" })
}

// nextNumber returns the number of a backup that begins now.
func (files backupFiles) nextNumber() uint64 {
	var last uint64
	for _, f := range files.complete() {
		last = max(last, f.number)
	}
	return last + 1
}

// seriesFor returns the series of a backup that has begun after all these files were complete. If it begins a new one,
// fellFrom is the highest index in the series before.
func (files backupFiles) seriesFor(index uint64) (series, fellFrom uint64) {
	series = 1
	for _, f := range files.complete() {
		series = max(series, f.series)
	}
	var highest uint64
	for _, f := range files.complete() {
		if f.series == series {
			highest = max(highest, f.index)
		}
	}
	if index < highest {
		return series + 1, highest
	}
	return series, 0
}

// obsolete returns the files that may be deleted, now that the backup `own` is complete and checked.
// Overlapping runs share a number, and count as one backup.
func (files backupFiles) obsolete(own backupName, keep int) (obsolete backupFiles) {
	numbers := []uint64{own.number}
	for _, f := range files.complete() {
		if f.series == own.series && f.number < own.number {
			numbers = append(numbers, f.number)
		}
	}
	slices.Sort(numbers)
	numbers = slices.Compact(numbers)
	oldestKept := numbers[max(0, len(numbers)-keep)]
	for _, f := range files {
		if f.number < oldestKept && (f.series == own.series || f.partial != "") {
			obsolete = append(obsolete, f)
		}
	}
	return obsolete
}
