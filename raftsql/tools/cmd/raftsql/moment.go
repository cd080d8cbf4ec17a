package main

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

const aboutTime = `TIME is like "2026-03-01 14:05", "yesterday 14:05:30", "5pm", "10m ago" or "now",
in this computer's time zone, unless you append a word like UTC, +01:00 or Europe/Paris.
RFC 3339, Unix seconds, and the times of "date", our commands and Go's log work too.

`

var errTime = errors.New(`write the time like "2026-03-01 14:05", 2026-03-01T14:05:00Z, "yesterday 14:05" or "10m ago"`)

var (
	layoutsWithOffset = []string{
		time.RFC3339, "2006-01-02 15:04:05Z07:00",
		// The names of backups have this one.
		"20060102T150405Z0700",
		// The command date prints these with -Iminutes and +%FT%T%z.
		"2006-01-02T15:04Z07:00", "2006-01-02T15:04:05Z0700",
	}
	// wallLayouts may be followed by a zone.
	wallLayouts = []string{
		time.DateOnly, time.DateTime, "2006-01-02 15:04", "2006-01-02 3PM", "2006-01-02 3:04PM",
		// Package log prints this one.
		"2006/01/02 15:04:05",
		// The command date prints these, depending on its locale, and the last one with -R.
		"Mon Jan 2 15:04:05 2006", "Mon Jan 2 3:04:05 PM 2006", "Mon 2 Jan 15:04:05 2006", "Mon 2 Jan 2006 3:04:05 PM",
		"Mon 2 Jan 2006 15:04:05", "Monday 2 January 2006 3:04:05 PM", "Monday, 2 January, 2006 3:04:05 PM",
		"2006-01-02T15:04:05", "Mon, 2 Jan 2006 15:04:05",
	}
)

// stamp writes a time as one word, from which parseMoment gets the same nanosecond.
func stamp(t time.Time) string {
	if !hasUsualOffset(t) {
		t = t.UTC()
	}
	return t.Format("2006-01-02T15:04:05.000000000Z07:00")
}

// parseMoment reads a time in the forms of aboutTime. `now` has the user's zone, and so has the result.
func parseMoment(text string, now time.Time) (time.Time, error) {
	t, err := parseAnyYear(strings.Join(strings.Fields(text), " "), now)
	const lastYear = 2261 // that UnixNano wholly covers
	if err == nil && (t.Unix() < 0 || t.UTC().Year() > lastYear) {
		err = errors.New("an archive has no such year: the year must be from 1970 to 2261")
	}
	return t.In(now.Location()), err
}

func parseAnyYear(text string, now time.Time) (time.Time, error) {
	if text == "now" {
		return now, nil
	}
	if span, relative := strings.CutSuffix(text, " ago"); relative {
		d, err := time.ParseDuration(span)
		if err != nil || d < 0 {
			return now, errors.New(`write the time like "90s ago", "10m ago" or "48h ago"`)
		}
		return now.Add(-d), nil
	}
	// Other numbers are more likely a date or an hour, such as 20260301 or 1405.
	if seconds, err := strconv.ParseInt(text, 10, 64); err == nil && 1e9 <= seconds && seconds < 1e10 {
		return time.Unix(seconds, 0), nil
	}
	if t, ok := parseWithOffset(layoutsWithOffset, strings.ToUpper(text)); ok {
		return t, nil
	}
	return parseWall(text, now)
}

// parseWithOffset refuses an offset that no zone has, since it is rather the end of a range, as in "14:05 -14:10".
func parseWithOffset(layouts []string, text string) (_ time.Time, ok bool) {
	for _, layout := range layouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t, hasUsualOffset(t)
		}
	}
	return time.Time{}, false
}

// fractionalZones are the offsets in use that are no whole hours.
var fractionalZones = []float64{-9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75}

func hasUsualOffset(t time.Time) bool {
	_, seconds := t.Zone()
	hours := float64(seconds) / 3600
	return seconds%3600 == 0 && -12 <= hours && hours <= 14 || slices.Contains(fractionalZones, hours)
}

// withZone matches a time whose last word is a zone. The command date prints the year after it.
var withZone = regexp.MustCompile(`^(.+) ([A-Za-z][\w/+-]*|[+-][\d:]+)( \d{4})?$`)

// parseWall reads what the clocks of a zone show. time.ParseInLocation would guess if they show it twice or never, and
// would take an unknown abbreviation for UTC.
func parseWall(text string, now time.Time) (time.Time, error) {
	var name string
	if m := withZone.FindStringSubmatch(text); m != nil {
		text, name = m[1]+m[3], m[2]
	}
	zone, abbreviation := findZone(name, now.Location())
	wall, err := readClock(strings.ToUpper(text), now.In(zone))
	if err != nil {
		return now, err
	}
	switch found := instants(wall, zone, abbreviation); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return now, fmt.Errorf("that local time occurred twice, because the clocks were set back: "+
			"choose %s or %s", found[0].Format(time.RFC3339Nano), found[1].Format(time.RFC3339Nano))
	case abbreviation != "":
		return now, fmt.Errorf("%q is not the zone abbreviation that this computer uses at that time, nor another known zone: "+
			`write the time like "2026-03-01 14:05 UTC", or with +01:00 or Europe/Paris`, abbreviation)
	}
	return now, errors.New("that local time does not exist, because the clocks were set forward and skipped it: " +
		"choose another time, or add an offset like +01:00")
}

// findZone takes an unknown name for an abbreviation of the local zone. Elsewhere, one like CST has several meanings.
func findZone(name string, local *time.Location) (_ *time.Location, abbreviation string) {
	if t, ok := parseWithOffset([]string{"Z07:00", "Z0700", "Z07"}, name); ok {
		_, offset := t.Zone()
		return time.FixedZone("", offset), ""
	}
	if strings.EqualFold(name, "UTC") || name == "GMT" {
		return time.UTC, ""
	}
	if strings.Contains(name, "/") {
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, ""
		}
	}
	return local, name
}

// readClock parses text in upper case, as if it were in UTC. A time without a day is one of today.
func readClock(text string, now time.Time) (time.Time, error) {
	year, month, day := now.Date()
	today := time.Date(year, month, day, 0, 0, 0, 0, time.UTC)
	withDate := today.Format(time.DateOnly) + " " + strings.TrimPrefix(text, "TODAY ")
	if clock, ok := strings.CutPrefix(text, "YESTERDAY "); ok {
		withDate = today.AddDate(0, 0, -1).Format(time.DateOnly) + " " + clock
	}
	for _, layout := range wallLayouts {
		for _, full := range []string{text, withDate} {
			wall, err := time.Parse(layout, full)
			if err != nil {
				continue
			}
			if strings.HasPrefix(layout, "Mon") && !strings.EqualFold(full[:3], wall.Format("Mon")) {
				return now, fmt.Errorf("that date falls on another weekday: %w", errTime)
			}
			return wall, nil
		}
	}
	return now, fmt.Errorf("the form is unknown, or there is no such day or hour: %w", errTime)
}

// instants returns the times at which the clocks of a zone show what `wall` shows in UTC.
func instants(wall time.Time, zone *time.Location, abbreviation string) (found []time.Time) {
	for _, days := range []int{-1, 1} {
		_, offset := wall.AddDate(0, 0, days).In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if name, actual := t.Zone(); actual == offset && strings.EqualFold(name, cmp.Or(abbreviation, name)) {
			found = append(found, t)
		}
	}
	return slices.CompactFunc(found, time.Time.Equal)
}
