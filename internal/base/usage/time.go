package usage

import (
	"errors"
	"regexp"
	"strings"
	"time"
)

var (
	timeOfDay = regexp.MustCompile(`(?:T ?| AT | )(\d?\d:\d\d.*)$`)
	weekday   = regexp.MustCompile(`^(MON|TUE|WED|THU|FRI|SAT|SUN)[A-Z]*`)
	// clockNoise removes what adds nothing to a time and its offset.
	clockNoise = strings.NewReplacer(" ", "", "(", "", ")", "", "UTC", "", "GMT", "")
	errTime    = errors.New("it is not a date such as 2026-12-02, 2 Dec 2026 or 2026-12-02T10:00:00Z")
)

// dateLayouts have an unambiguous order. 01/02/2026 and 02-Jan-26 mean different days in different countries.
var dateLayouts = []string{
	"2006 1 2", "2006 Jan 2", "2006 January 2", "2 Jan 2006", "2 January 2006", "Jan 2 2006", "January 2 2006", "Jan 2 06", "January 2 06",
}

// ParseTime parses a date, with or without a time, as programs, query engines and spreadsheets write it. The
// date must begin with the year, or have the month's English name. Without a zone it is in UTC.
func ParseTime(s string) (time.Time, error) {
	s = strings.Join(strings.Fields(strings.ToUpper(Trim(s))), " ")
	s = strings.TrimSuffix(strings.TrimSuffix(s, " UTC"), " GMT")
	clock := "00:00"
	if m := timeOfDay.FindStringSubmatch(s); m != nil {
		s = strings.TrimSuffix(s, m[0])
		clock = clockNoise.Replace(m[1])
	}
	fields := strings.FieldsFunc(weekday.ReplaceAllString(s, ""), func(r rune) bool { return strings.ContainsRune(" -/.,", r) })
	date := strings.Replace(strings.Join(fields, " "), "SEPT ", "SEP ", 1)
	for _, layout := range dateLayouts {
		if day, err := time.Parse(layout, date); err == nil {
			return atTime(day, clock)
		}
	}
	return time.Time{}, errTime
}

// ParseSince is [ParseTime] for audit --since, which must not be in the future.
func ParseSince(s string) (time.Time, error) {
	t, err := ParseTime(s)
	switch {
	case err != nil:
		return t, Errorf("%v", err)
	case time.Until(t) > 24*time.Hour: // more than a time zone can explain
		return t, Errorf("%s is in the future, and would excuse every write until then", t.Format(time.RFC3339))
	}
	return t, nil
}

// atTime adds a time of day, which may have an offset, to a date.
func atTime(day time.Time, clock string) (time.Time, error) {
	text := day.Format(time.DateOnly) + " " + clock
	for _, layout := range []string{"15:04:05", "15:04", "3:04:05PM", "3:04PM"} {
		for _, zone := range []string{"", "Z07:00", "Z07", "Z0700"} {
			if t, err := time.Parse(time.DateOnly+" "+layout+zone, text); err == nil {
				return t.UTC(), nil
			}
		}
	}
	return time.Time{}, errTime
}
