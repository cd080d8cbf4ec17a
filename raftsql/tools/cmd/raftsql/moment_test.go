package main

import (
	"regexp"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// moments has what people in Berlin type, and the time in UTC.
var moments = map[string]string{
	"2026-03-01 14:05":                  "2026-03-01T13:05:00Z",
	" 2026-07-01\u00a0 4:05:06,5\r\n":   "2026-07-01T02:05:06.5Z",
	"2026-03-01":                        "2026-02-28T23:00:00Z",
	"0:10":                              "2026-10-25T23:10:00Z",
	"today 0:10":                        "2026-10-25T23:10:00Z",
	"yesterday 14:05:30":                "2026-10-25T13:05:30Z",
	"Yesterday 1:00":                    "2026-10-24T23:00:00Z",
	"5pm":                               "2026-10-26T16:00:00Z",
	"12am":                              "2026-10-25T23:00:00Z",
	"yesterday 5:30PM":                  "2026-10-25T16:30:00Z",
	"now":                               "2026-10-25T23:30:00Z",
	"10m ago":                           "2026-10-25T23:20:00Z",
	"1h30m ago":                         "2026-10-25T22:00:00Z",
	"23:10 UTC":                         "2026-10-25T23:10:00Z",
	"yesterday 5pm utc":                 "2026-10-24T17:00:00Z",
	"2026-03-01 14:05 +01:00":           "2026-03-01T13:05:00Z",
	"2026-07-01 14:05 +01:00":           "2026-07-01T13:05:00Z",
	"2026-03-01 18:50 +05:45":           "2026-03-01T13:05:00Z",
	"2026-03-01 03:05 -10:00":           "2026-03-01T13:05:00Z",
	"2026-03-01 14:05 America/New_York": "2026-03-01T19:05:00Z",
	"2026-10-25 02:30 CEST":             "2026-10-25T00:30:00Z",
	"2026-10-25 02:30 CET":              "2026-10-25T01:30:00Z",
	"2026-10-25 02:30 +01:00":           "2026-10-25T01:30:00Z",
	"2026-03-01t14:05:00.000000001z":    "2026-03-01T14:05:00.000000001Z",
	"2026-03-01T14:05:00-03:30":         "2026-03-01T17:35:00Z",
	"2026-03-01 03:05:00-10:00":         "2026-03-01T13:05:00Z",
	"20260301T130500Z":                  "2026-03-01T13:05:00Z",
	"1772370300":                        "2026-03-01T13:05:00Z",
	"2026/03/01 14:05:06":               "2026-03-01T13:05:06Z",
	"Sun Mar  1 14:05:00 CET 2026":      "2026-03-01T13:05:00Z",
	"Sun Mar  1 02:05:00 PM CET 2026":   "2026-03-01T13:05:00Z",
	"Sun  1 Mar 13:05:00 GMT 2026":      "2026-03-01T13:05:00Z",
	"Sun 01 Mar 2026 01:05:00 PM UTC":   "2026-03-01T13:05:00Z",
	"Sun 01 Mar 2026 14:05:00 CET":      "2026-03-01T13:05:00Z",
	"2026-03-01T14:05:00 CET":           "2026-03-01T13:05:00Z",
	"2026-03-01T14:05+01:00":            "2026-03-01T13:05:00Z",
	"2026-03-01T14:05:00+0100":          "2026-03-01T13:05:00Z",
	"Sun Mar  1 10:05:00 -03 2026":      "2026-03-01T13:05:00Z",
	"Sun Mar  1 18:50:00 +0545 2026":    "2026-03-01T13:05:00Z",
	"Sun, 01 Mar 2026 08:05:00 -0500":   "2026-03-01T13:05:00Z",

	"Sunday 01 March 2026 02:05:00 PM CET":   "2026-03-01T13:05:00Z",
	"Sunday, 01 March, 2026 02:05:00 PM CET": "2026-03-01T13:05:00Z",
}

// refusedMoments has a part of the error for each text.
var refusedMoments = map[string][]string{
	"choose 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00": {"2026-10-25 02:30", "yesterday 2:30"},

	"twice":          {"2026-04-05 01:45 Australia/Lord_Howe"},
	"skipped":        {"2026-03-29 02:30"},
	"no such year":   {"0001-01-01T00:00:00Z", "1000000h ago", "2262-01-02"},
	"weekday":        {"Mon Mar 1 14:05:00 CET 2026", "Monday 01 March 2026 02:05:00 PM CET"},
	`like "90s ago"`: {"-10m ago", "1M ago", "2d ago", "an hour ago", "1 month ago", "10 ago"},
	`another known zone: write the time like "2026-03-01 14:05 UTC"`: {
		"2026-03-01 14:05 PST", "2026-03-01 14:05 CEST", "Sun Mar 1 14:05:00 CST 2026", "2026-03-01 14:05 Europe/Nowhere",
		"2026-03-01 14:05 UTC+2", "2:05 pm", "5pm yesterday", "14:05 -14:10", "9:05 -09:10",
	},
	errTime.Error(): {
		"", "ago", "1405", "20260301", "1772370300250", "yesterday 5", "Monday 14:05", "03/01/2026", "01.03.2026 14:05",
		"2026-02-30 14:05", "24:30", "13pm", "2026-03-01T14:05:00+15:00", "2026-12-28-10:00", "yesterday-5",
		"2026-12-28 14:05-14:10", "2026-12-28 14:05:00-14:10", "2026-12-28 09:00-10:00", "9:05-09:30 UTC", "11:30-1:00", "14:05-10",
		"23:30-00:00", "14:05 - 14:10",
	},
}

func nowInBerlin(t testing.TB) time.Time {
	zone, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	return time.Date(2026, 10, 26, 0, 30, 0, 0, zone)
}

func TestMoments(t *testing.T) {
	for text, want := range moments {
		got, err := parseMoment(text, nowInBerlin(t))
		if assert.NoError(t, err, text) {
			assert.Equal(t, want, got.UTC().Format(time.RFC3339Nano), text)
		}
	}
}

func TestRefusedMoments(t *testing.T) {
	for want, texts := range refusedMoments {
		for _, text := range texts {
			_, err := parseMoment(text, nowInBerlin(t))
			assert.ErrorContains(t, err, want, text)
		}
	}
}

func TestHelpShowsOnlyValidMoments(t *testing.T) {
	first, _, _ := strings.Cut(aboutTime, "\n")
	examples := regexp.MustCompile(`"([^"]+)"`).FindAllStringSubmatch(first+errTime.Error(), -1)
	require.NotEmpty(t, examples)
	for _, example := range examples {
		_, err := parseMoment(example[1], nowInBerlin(t))
		assert.NoError(t, err, example[1])
	}
}

func FuzzMomentCanBePastedBack(f *testing.F) {
	for text := range moments {
		f.Add(text)
	}
	now := nowInBerlin(f)
	f.Fuzz(func(t *testing.T, text string) {
		first, err := parseMoment(text, now)
		if err != nil {
			return
		}
		for _, printed := range []string{stamp(first), first.UTC().Format(time.RFC3339Nano)} {
			second, err := parseMoment(printed, now.UTC())
			require.NoError(t, err)
			require.True(t, first.Equal(second), printed)
		}
	})
}
