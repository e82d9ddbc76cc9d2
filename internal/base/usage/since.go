package usage

import (
	"strings"
	"time"
)

// ParseSince reads the value of audit --since. A time without a zone is in UTC.
func ParseSince(text string) (time.Time, error) {
	iso := strings.Replace(strings.ToUpper(Trim(text)), " ", "T", 1)
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly} {
		t, err := time.Parse(layout, iso)
		switch {
		case err != nil:
		case time.Until(t) > 24*time.Hour: // more than a time zone can explain
			return t, Errorf("%s is in the future, and would excuse every write until then", t.Format(time.RFC3339))
		default:
			return t, nil
		}
	}
	return time.Time{}, Errorf("it is not a date such as 2026-12-01, or a time such as 2026-12-01T18:00:00Z")
}
