package main

import (
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// moments has what people in Berlin type, and the time in UTC or a part of the error.
var moments = map[string]string{
	"2026-03-01 14:05":                     "2026-03-01T13:05:00Z",
	" '2026-7-1\u00a0 4:05:06,5'\r\n":      "2026-07-01T02:05:06.5Z",
	"2026/03/01 14:05:06":                  "2026-03-01T13:05:06Z",
	"2026-03-01":                           "2026-02-28T23:00:00Z",
	"2026-03-01t14:05:00.000000001z.":      "2026-03-01T14:05:00.000000001Z",
	"2026-03-01T14:05:00-03:30":            "2026-03-01T17:35:00Z",
	"2026-03-01 14:05:00+02":               "2026-03-01T12:05:00Z",
	"2026-03-01 14:05:00 -0500 EST":        "2026-03-01T19:05:00Z",
	"2026-03-01 2:05 pm utc":               "2026-03-01T14:05:00Z",
	"2026-03-01 14:05 America/New_York":    "2026-03-01T19:05:00Z",
	"2026-03-01 4:05 America/New_York":     "2026-03-01T09:05:00Z",
	"0:10":                                 "2026-10-25T23:10:00Z",
	"23:10 UTC":                            "2026-10-25T23:10:00Z",
	"Yesterday 1:00":                       "2026-10-24T23:00:00Z",
	"2026-03-01 14:05 UTC+2":               "2026-03-01T12:05:00Z",
	"an hour ago":                          "2026-10-25T22:30:00Z",
	"now":                                  "2026-10-25T23:30:00Z",
	"10m ago":                              "2026-10-25T23:20:00Z",
	"1h30m ago":                            "2026-10-25T22:00:00Z",
	"1 day 1.5 Hours ago":                  "2026-10-24T22:00:00Z",
	"2026-10-25 02:30":                     "choose 2026-10-25T02:30:00+02:00 or 2026-10-25T02:30:00+01:00",
	"2026-10-25 02:30 CEST":                "2026-10-25T00:30:00Z",
	"2026-10-25 02:30 CET":                 "2026-10-25T01:30:00Z",
	"2026-03-29 02:30":                     "skipped",
	"2026-04-05 01:45 Australia/Lord_Howe": "twice",
	"2026-03-01 14:05 PST":                 "not the zone",
	"2026-02-30 14:05":                     "no such day",
	"0001-01-01T00:00:00Z":                 "no such year",
	"99999999999999999999w ago":            "no such year",
	"03/01/2026":                           "write the time like",
	"-10m ago":                             "write the time like",
	"1 month ago":                          "write the time like",
	"ago":                                  "write the time like",
	"":                                     "write the time like",

	"Sun Mar  1 14:05:00 CET 2026":         "2026-03-01T13:05:00Z",
	"Sun Mar  1 02:05:00 PM CET 2026":      "2026-03-01T13:05:00Z",
	"Sun  1 Mar 13:05:00 GMT 2026":         "2026-03-01T13:05:00Z",
	"Sun 01 Mar 2026 01:05:00 PM UTC":      "2026-03-01T13:05:00Z",
	"Sun Mar 1 10:05:00 -03 2026":          "2026-03-01T13:05:00Z",
	"Sun, 01 Mar 2026 08:05:00 -0500":      "2026-03-01T13:05:00Z",
	"Sun Mar 1 14:05:00 2026 +0100":        "2026-03-01T13:05:00Z",
	"Sun 2026-03-01 14:05:00 CET":          "2026-03-01T13:05:00Z",
	"Mar 1 2026 14:05 GMT+0100 (Berlin)":   "2026-03-01T13:05:00Z",
	"March 1st, 2026 at 2:05 p.m.":         "2026-03-01T13:05:00Z",
	"Mar  1 14:05:00":                      "2026-03-01T13:05:00Z",
	"[01/Mar/2026:13:05:00 +0000]":         "2026-03-01T13:05:00Z",
	"2026-03-01 13:05:00 +0000 UTC m=+1.5": "2026-03-01T13:05:00Z",
	"20260301T130500Z":                     "2026-03-01T13:05:00Z",
	"1772370300":                           "2026-03-01T13:05:00Z",
	"@1772370300":                          "2026-03-01T13:05:00Z",
	"2026-03-01 08:05-05:00":               "2026-03-01T13:05:00Z",
	"2026-03-01T03:05-10:00":               "2026-03-01T13:05:00Z",
	"2026-03-01 03:05:00-10:00":            "2026-03-01T13:05:00Z",
	"2026-03-01 03:05 UTC-10:00":           "2026-03-01T13:05:00Z",
	"2026-03-01 18:50+05:45":               "2026-03-01T13:05:00Z",
	"1772370300.25":                        "2026-03-01T13:05:00.25Z",
	"1772370300250":                        "2026-03-01T13:05:00.25Z",
	"5pm":                                  "2026-10-26T16:00:00Z",
	"yesterday at 5 PM":                    "2026-10-25T16:00:00Z",
	"5pm yesterday":                        "2026-10-25T16:00:00Z",
	"25.10.2026 17:00":                     "2026-10-25T16:00:00Z",
	"10/25/2026, 5:00:00 PM":               "2026-10-25T16:00:00Z",
	"31 Dec noon":                          "2025-12-31T11:00:00Z",
	"2026-12-28 14:05-14:10":               "no zone has",
	"9:05-09:10":                           "no zone has",
	"2026-03-01T14:05:00+15:00":            "no zone has",
	"2026-12-28 09:00-10:00":               "a second time",
	"9:05-09:30 UTC":                       "a second time",
	"11:30-1:00":                           "a second time",
	"14:05-10":                             "a second time",
	"23:30-00:00":                          "a second time",
	"2026-12-28-14:05":                     "a time of day",
	"2026-12-28-10:00":                     "a time of day",
	"yesterday-5":                          "a time of day",
	"01.03.2026 14:05":                     "could be the month",
	"2026030114":                           "date or Unix",
	"1M ago":                               "minutes or months",
	"Mon Mar 1 14:05:00 CET 2026":          "weekday",
	"Monday 14:05":                         "weekday",
	"Sun Mar 1 14:05:00 CST 2026":          "not the zone",
	"1405":                                 "write the time like",
	"yesterday 5":                          "write the time like",
	"14:05 - 14:10":                        "write the time like",
}

func nowInBerlin(t testing.TB) time.Time {
	zone, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	return time.Date(2026, 10, 26, 0, 30, 0, 0, zone)
}

func TestMoments(t *testing.T) {
	for text, want := range moments {
		if got, err := parseMoment(text, nowInBerlin(t)); err != nil {
			assert.ErrorContains(t, err, want, text)
		} else {
			assert.Equal(t, want, got.UTC().Format(time.RFC3339Nano), text)
		}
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
