package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// offsetOf takes digits that a pattern has checked. Without hours, it returns 0.
func offsetOf(hours, minutes string) time.Duration {
	offset, _ := time.ParseDuration(hours + "h0" + minutes + "m")
	return offset
}

// fractionalZones are the offsets in use that are no whole hours.
var fractionalZones = []float64{-9.5, -3.5, -2.5, 3.5, 4.5, 5.5, 5.75, 6.5, 8.75, 9.5, 10.5, 12.75, 13.75}

func isZoneOffset(offset time.Duration) bool {
	if offset%time.Hour == 0 {
		return -12*time.Hour <= offset && offset <= 14*time.Hour
	}
	return slices.Contains(fractionalZones, offset.Hours())
}

var (
	signAfterDay = regexp.MustCompile(`(?i)^` + dayPattern + `[+-]`)
	// twoClocks does not match what programs print: that has a T, seconds, or a space before its offset.
	twoClocks = regexp.MustCompile(`(?i)(?:^| )(\d\d?):(\d\d)( ?[AP]M)?-(\d\d?)(?::(\d\d))?\b`)
)

// checkOffset refuses an offset that may be meant as a time of day.
func checkOffset(text string, offset time.Duration) error {
	switch {
	case signAfterDay.MatchString(text):
		return fmt.Errorf("the part after the date could be a time of day or a UTC offset: %w", errTime)
	case !isZoneOffset(offset):
		return fmt.Errorf("invalid time: no zone has that UTC offset. Give a single point in time, not a range, and %w", errTime)
	case mayBeRange(text):
		return errors.New("the part after the hyphen could be a second time or a UTC offset: give a single point in time, " +
			"or write the offset like UTC-05:00")
	}
	return nil
}

func mayBeRange(text string) bool {
	m := twoClocks.FindStringSubmatch(text)
	if m == nil {
		return false
	}
	from, to := offsetOf(m[1], m[2]), offsetOf(m[4], m[5])
	informal := m[3] != "" || len(m[4]) == 1 // 11:30-1:00
	laterMinute := m[5] == "" && m[4] > m[2] // 14:05-10
	overMidnight := to+24*time.Hour-from <= 4*time.Hour
	return to > from || informal || laterMinute || overMidnight
}
