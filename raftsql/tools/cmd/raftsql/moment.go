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
in this computer's time zone, unless you append one: UTC, +01:00, Europe/Paris.
RFC 3339, Unix seconds, and the times that "date" and this command print work too.

`

var errTime = errors.New(`write the time like "2026-03-01 14:05", 2026-03-01T14:05:00Z, "yesterday 14:05" or "10m ago"`)

// stamp writes a time as one word, from which parseMoment gets the same nanosecond.
func stamp(t time.Time) string {
	if _, offset := t.Zone(); !isZoneOffset(time.Duration(offset) * time.Second) {
		t = t.UTC()
	}
	return t.Format("2006-01-02T15:04:05.000000000Z07:00")
}

// parseMoment reads a time as people type it. `now` has their zone, and so has the result.
func parseMoment(text string, now time.Time) (t time.Time, err error) {
	text = strings.Trim(strings.Join(strings.Fields(text), " "), "\"'“”[]\ufeff ")
	text = strings.TrimRight(text, ".,") // it was copied from a sentence
	switch span, relative := strings.CutSuffix(strings.ToLower(text), "ago"); {
	case relative && capitalM.MatchString(text):
		err = errors.New(`the unit M could mean minutes or months: write it like "10m ago" or "30d ago"`)
	case relative:
		t, err = parseAgo(span, now)
	case span == "now":
		t = now
	case unixTime.MatchString(text):
		t, err = parseUnix(text)
	default:
		t, err = parseCalendar(text, now)
	}
	const lastYear = 2261 // that UnixNano wholly covers
	if err == nil && (t.Unix() < 0 || t.UTC().Year() > lastYear) {
		err = errors.New("an archive has no such year: the year must be from 1970 to 2261")
	}
	return t.In(now.Location()), err
}

// unixTime matches seconds, and their thousandths, millionths or billionths.
var unixTime = regexp.MustCompile(`^@?(\d{10})(?:\.(\d{1,9})|((?:\d{3}){0,3}))$`)

func parseUnix(text string) (time.Time, error) {
	if hour, err := time.Parse("2006010215", text); err == nil && hour.Year() >= 2000 {
		return hour, fmt.Errorf("the number could be a date or Unix seconds: choose %q or @%s", hour.Format(time.DateTime), text)
	}
	m := unixTime.FindStringSubmatch(text)
	seconds, _ := strconv.ParseInt(m[1], 10, 64) // the pattern has checked both
	fraction, _ := time.ParseDuration("0." + m[2] + m[3] + "s")
	return time.Unix(seconds, int64(fraction)), nil
}

var (
	capitalM  = regexp.MustCompile(`\d ?M\b`)
	amount    = regexp.MustCompile(`^ ?(\d*\.?\d+) ?([a-z]+) ?`)
	timeUnits = map[time.Duration][]string{
		time.Millisecond:   {"ms"},
		time.Second:        {"s", "sec", "secs", "second", "seconds"},
		time.Minute:        {"m", "min", "mins", "minute", "minutes"},
		time.Hour:          {"h", "hr", "hrs", "hour", "hours"},
		24 * time.Hour:     {"d", "day", "days"},
		7 * 24 * time.Hour: {"w", "week", "weeks"},
	}
)

func unitOf(name string) float64 {
	for unit, names := range timeUnits {
		if slices.Contains(names, name) {
			return float64(unit)
		}
	}
	return 0
}

func parseAgo(span string, t time.Time) (time.Time, error) {
	if article, rest, _ := strings.Cut(span, " "); article == "a" || article == "an" {
		span = "1 " + rest
	}
	for {
		m := amount.FindStringSubmatch(span)
		if m == nil || unitOf(m[2]) == 0 {
			return t, errTime
		}
		n, _ := strconv.ParseFloat(m[1], 64) // too many digits give infinity
		const longestSpan = 1 << 62
		t = t.Add(-time.Duration(min(n*unitOf(m[2]), longestSpan)))
		span = span[len(m[0]):]
		if span == "" {
			return t, nil
		}
	}
}

// parseSpan reads a length of time, in the units that work before "ago" and in those of Go.
func parseSpan(text string) (time.Duration, error) {
	span, err := time.ParseDuration(text)
	if err != nil {
		var start, end time.Time
		start, err = parseAgo(text, end)
		span = end.Sub(start)
	}
	if err != nil || span <= 0 {
		return 0, errors.New("the duration must be a positive number with a unit, such as 90s, 5m or 2d")
	}
	return span, nil
}

const dayPattern = `(\d{4}[-/]\d\d?[-/]\d\d?|today|yesterday)`

// calendar matches a day, a time of day and a zone. Go prints the name of a zone after its offset.
var calendar = regexp.MustCompile(`(?i)^` + dayPattern + `?` +
	`(?:[T ]?(\d\d?:\d\d)(:\d\d(?:[.,]\d{1,9})?)?(?: ?([AP]M)\b)?)?` +
	` ?(?:(?:UTC|GMT)?([+-](?:[01]\d|2[0-3]|\d\b)):?([0-5]\d)?(?: [A-Z]{3,5}| [+-]\d+)?|([A-Z][\w/+-]*))?$`)

func parseCalendar(text string, now time.Time) (time.Time, error) {
	weekday, text := cutWeekday(text)
	text, err := respell(text, now)
	if err != nil {
		return now, err
	}
	m := calendar.FindStringSubmatch(text)
	if m == nil || m[1]+m[2] == "" {
		return now, errTime
	}
	err = checkOffset(text, offsetOf(m[5], m[6]))
	if err != nil {
		return now, err
	}
	day := strings.ToLower(m[1])
	clock := cmp.Or(m[2], "0:00") + cmp.Or(m[3], ":00")
	half := strings.ToUpper(m[4]) // AM or PM
	zone, abbreviation := findZone(m[5], m[6], m[7], now.Location())
	daysBack := map[string]int{"": 0, "today": 0, "yesterday": 1}
	if back, named := daysBack[day]; named {
		year, month, today := now.In(zone).Date()
		day = time.Date(year, month, today-back, 0, 0, 0, 0, time.UTC).Format(time.DateOnly)
	}
	layout := "2006-1-2 15:04:05"
	if half != "" {
		layout = "2006-1-2 3:04:05PM"
	}
	wall, err := time.Parse(layout, strings.ReplaceAll(day, "/", "-")+" "+clock+half)
	if err != nil {
		return now, fmt.Errorf("there is no such day or hour: %w", errTime)
	}
	if weekday != "" && (m[1] == "" || !strings.EqualFold(weekday, wall.Format("Mon"))) {
		return now, fmt.Errorf("a weekday must be followed by a date that falls on that weekday: %w", errTime)
	}
	switch found := instants(wall, zone, abbreviation); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return now, fmt.Errorf("that local time occurred twice, because the clocks were set back: "+
			"choose %s or %s", found[0].Format(time.RFC3339Nano), found[1].Format(time.RFC3339Nano))
	case abbreviation != "":
		return now, fmt.Errorf("%q is not the zone abbreviation that this computer uses at that time: "+
			"write the time zone like UTC, +01:00 or Europe/Paris", abbreviation)
	}
	return now, errors.New("that local time does not exist, because the clocks were set forward and skipped it: " +
		"choose another time, or add an offset like +01:00")
}

// findZone takes an unknown name for an abbreviation of the local zone. Elsewhere, one like CST has several meanings.
func findZone(hours, minutes, name string, local *time.Location) (_ *time.Location, abbreviation string) {
	switch {
	case hours != "":
		return time.FixedZone("", int(offsetOf(hours, minutes).Seconds())), ""
	case slices.Contains([]string{"Z", "UTC", "GMT"}, strings.ToUpper(name)):
		return time.UTC, ""
	case strings.Contains(name, "/"):
		if zone, err := time.LoadLocation(name); err == nil {
			return zone, ""
		}
	}
	return local, name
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
