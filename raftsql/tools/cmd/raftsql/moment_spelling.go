package main

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
)

var weekdayFirst = regexp.MustCompile(`(?i)^(mon|tue|wed|thu|fri|sat|sun)(?:[a-z]*day)?,? (.*)`)

// cutWeekday returns the first three letters of a leading weekday, or "".
func cutWeekday(text string) (weekday, rest string) {
	if m := weekdayFirst.FindStringSubmatch(text); m != nil {
		return m[1], m[2]
	}
	return "", text
}

// spellings are applied in order. Each comment has an example of what it matches.
var spellings = []struct{ pattern, replacement string }{
	{` m=[+-][\d.]+$`, ""},                                           // Go's monotonic clock
	{`(GMT[+-]\d{4}) \(.*\)$`, "$1"},                                 // GMT+0100 (Central European Time)
	{`,? at |, `, " "},                                               // yesterday at 14:05
	{`([ap])\.m\b\.?`, "${1}m"},                                      // p.m.
	{`\bnoon\b`, "12:00"},                                            // noon
	{`(^| )(\d\d?) ?([ap]m)\b`, "$1$2:00$3"},                         // 5pm
	{`^(.+) (today|yesterday)$`, "$2 $1"},                            // 14:05 yesterday
	{`^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)`, "$1-$2-$3 $4:$5:$6"}, // 20260301T140500
	{`^(\d\d?)[-/]([a-z]{3})[-/](\d{4})[: ]`, "$2 $1 $3 "},           // 01/Mar/2026:14:05
	{`^(\d\d?)(?:st|nd|rd|th|\.)? ([a-z]{3,})\b`, "$2 $1"},           // 1 March
	{`^([a-z]{3,} \d\d?)(?:st|nd|rd|th)\b`, "$1"},                    // March 1st
	{`^([a-z]{3,} \d\d?)( \d\d?:.*)( \d{4})\b`, "$1$3$2"},            // Mar 1 14:05:00 CET 2026
}

var (
	monthFirst = regexp.MustCompile(`(?i)^([a-z]{3,}) (\d\d?)(?: (\d{4}))?( .*)?$`)
	yearLast   = regexp.MustCompile(`^(\d\d?)[-./](\d\d?)[-./](\d{4})( .*)?$`)
)

// respell turns the forms of people, logs and the command date into that of the pattern calendar.
func respell(text string, now time.Time) (string, error) {
	for _, s := range spellings {
		text = regexp.MustCompile("(?i)"+s.pattern).ReplaceAllString(text, s.replacement)
	}
	if m := monthFirst.FindStringSubmatch(text); m != nil {
		date, err := dateByName(m[1], m[2], m[3], now)
		return date + m[4], err
	}
	if m := yearLast.FindStringSubmatch(text); m != nil {
		date, err := dateByNumbers(m[1], m[2], m[3])
		return date + m[4], err
	}
	return text, nil
}

// dateByName takes a month without a year for the last one that has begun, in any zone.
func dateByName(month, day, year string, now time.Time) (string, error) {
	named, err := time.Parse("Jan", month)
	if err != nil {
		named, err = time.Parse("January", month)
	}
	if err != nil {
		return "", errTime
	}
	switch tomorrow := now.AddDate(0, 0, 1); {
	case year != "":
	case named.Month() > tomorrow.Month():
		year = strconv.Itoa(tomorrow.Year() - 1)
	default:
		year = strconv.Itoa(tomorrow.Year())
	}
	return fmt.Sprintf("%s-%d-%s", year, named.Month(), day), nil
}

// dateByNumbers takes a day and a month in either order, if only one date results.
func dateByNumbers(first, second, year string) (string, error) {
	a, _ := strconv.Atoi(first) // the pattern has checked both
	b, _ := strconv.Atoi(second)
	month, day := min(a, b), max(a, b)
	if day != month && day <= int(time.December) {
		return "", fmt.Errorf("the date is ambiguous, because either number could be the month: %w", errTime)
	}
	return fmt.Sprintf("%s-%d-%d", year, month, day), nil
}
