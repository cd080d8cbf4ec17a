package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const someCluster = "0123456789abcdef"

// named reads "SERIES-NUMBER", "SERIES-NUMBER@INDEX", or "NUMBER" for a temporary file. The clock runs backwards.
func named(words string) (files backupFiles) {
	for word := range strings.FieldsSeq(words) {
		f := backupName{cluster: someCluster}
		if read, _ := fmt.Sscanf(word, "%d-%d@%d", &f.series, &f.number, &f.index); read == 1 {
			f.series, f.number, f.partial = 0, f.series, "123"
		} else {
			f.time, f.sum = fmt.Sprintf("%04d0101T000000Z", 2100-f.number), "00112233aabb"
		}
		files = append(files, f)
	}
	return files
}

func TestObsoleteBackups(t *testing.T) {
	for _, tt := range []struct {
		name, files, own string
		keep             int
		obsolete         string
	}{
		{"the first", "1-1", "1-1", 1, ""},
		{"as many as to keep", "1-1 1-2 1-3", "1-3", 3, ""},
		{"one too many", "1-1 1-2 1-3", "1-3", 2, "1-1"},
		{"gaps", "1-2 1-7 1-9", "1-9", 2, "1-2"},
		{"a lower --keep", "1-1 1-2 1-3", "1-3", 1, "1-1 1-2"},
		{"two runs at once", "1-1 1-2@5 1-2@6", "1-2@5", 1, "1-1"},
		{"two runs count once", "1-1 1-2@5 1-2@6 1-3", "1-3", 3, ""},
		{"a run that was overtaken", "1-1 1-2 1-3 1-4", "1-2", 1, "1-1"},
		{"later files do not count", "1-1 1-2 1-998 1-999", "1-2", 2, ""},
		{"an earlier series", "1-1 1-2 2-3 2-4", "2-4", 1, "2-3"},
		{"the same series", "2-1 2-2 2-3 2-4", "2-4", 1, "2-1 2-2 2-3"},
		{"a killed run", "1 1-2 1-3", "1-3", 2, "1"},
		{"a run that may go on", "1-2 3 1-3", "1-3", 1, "1-2"},
		{"temporary files do not count", "1-1 2 3 1-4", "1-4", 2, ""},
	} {
		require.Equal(t, named(tt.obsolete), named(tt.files).obsolete(named(tt.own)[0], tt.keep), tt.name)
	}
}

func TestSeriesOfBackups(t *testing.T) {
	for _, tt := range []struct {
		name, files                     string
		index, number, series, fellFrom uint64
	}{
		{"the first", "", 5, 1, 1, 0},
		{"a busy cluster", "1-1@5 1-2@9", 10, 3, 1, 0},
		{"an idle cluster", "1-1@5 1-2@9", 9, 3, 1, 0},
		{"disk images", "1-1@5 1-2@9", 8, 3, 2, 9},
		{"still below the old index", "1-2@9 2-3@6", 7, 4, 2, 0},
		{"past the old index", "1-2@9 2-3@6", 20, 4, 2, 0},
		{"a killed run", "1-1@5 2", 5, 2, 1, 0},
	} {
		series, fellFrom := named(tt.files).seriesFor(tt.index)
		require.Equal(t, []uint64{tt.number, tt.series, tt.fellFrom}, []uint64{named(tt.files).nextNumber(), series, fellFrom}, tt.name)
	}
}

// Runs interleave step by step, and some are killed. The newest backups always stay.
func TestOverlappingRunsKeepTheNewestBackups(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		keep := 1 + random.IntN(3)
		var dir, written backupFiles
		var runs []func() (done bool)
		begin := func(id int) func() bool {
			own := backupName{cluster: someCluster, series: 1, number: dir.nextNumber(), sum: fmt.Sprint(id)}
			var doomed backupFiles
			step := 0
			return func() bool {
				switch step++; {
				case step == 1:
					dir, written = append(dir, own), append(written, own)
				case step == 2:
					doomed = dir.obsolete(own, keep)
				case len(doomed) > 0:
					dir = slices.DeleteFunc(dir, func(f backupName) bool { return f == doomed[0] })
					doomed = doomed[1:]
				default:
					return true
				}
				return false
			}
		}
		for id := range 200 {
			if len(runs) == 0 || random.IntN(4) == 0 {
				runs = append(runs, begin(id))
			} else if i := random.IntN(len(runs)); random.IntN(20) == 0 || runs[i]() {
				runs = slices.Delete(runs, i, i+1)
			}
			for _, f := range written {
				if f.number+uint64(keep) >= written.nextNumber() && !slices.Contains(dir, f) {
					t.Fatalf("seed %d: backup %d is gone", seed, f.number)
				}
			}
		}
		require.Less(t, len(dir), len(written), "seed %d", seed)
	}
}

func TestNamesOfBackups(t *testing.T) {
	const own = someCluster + "-1-000042-20300131T070000Z-i977-00112233aabb.backup"
	for name, isOwn := range map[string]bool{
		own:                                    true,
		someCluster + "-000042.1234.partial":   true,
		"good-" + own:                          false,
		own + ".keep":                          false,
		own + "\n":                             false,
		own + ".1234.partial":                  false,
		"hour-07.backup":                       false,
		strings.Replace(own, "-1-", "-01-", 1): false,
		strings.Replace(own, "i977", "i99999999999999999999999", 1): false,
	} {
		_, ok := parseBackupName(name)
		require.Equal(t, isOwn, ok, name)
	}
}

func FuzzBackupName(f *testing.F) {
	for _, file := range named("1-2@3 4") {
		f.Add(file.String())
	}
	f.Fuzz(func(t *testing.T, text string) {
		if name, ok := parseBackupName(text); ok {
			require.Regexp(t, clusterID, name.cluster)
			require.NotContains(t, text, "/")
			require.Greater(t, name.number+1, name.number)
		}
	})
}
