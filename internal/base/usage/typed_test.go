package usage

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestDuration(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "-1s": -time.Second, "1h30m": 90 * time.Minute, "7d": 7 * day, "5min\r": 5 * time.Minute,
		"1.5d": 36 * time.Hour, "2w": 14 * day, "1 day 12 hours": 36 * time.Hour, "1d500ms": day + time.Second/2,
	} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "7", "d", "1M", "1mo", "1ds", "1,5h", "1.2.3d", "7d later", "999999999w", "10000w10000w"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestTime(t *testing.T) {
	want := time.Date(2026, 12, 2, 10, 30, 0, 0, time.UTC)
	for _, text := range []string{
		"2026-12-02T10:30:00Z", "2026-12-02T10:30:00", "2026-12-02 10:30", "2026-12-02 10:30:00.000 UTC", "2026-12-02t10:30:00z",
		"2026-12-02 11:30:00+01", "2026-12-02T16:00:00+05:30", "2026-12-02 05:30:00 -0500", " 2026-12-02T10:30Z\r",
		"2026/12/02 10:30:00", "2026/12/2 10:30", "2026.12.02 10:30", "02-Dec-2026 10:30", "2 December 2026, 10:30", "2026-Dec-02 10:30",
		"Dec 2, 2026 10:30 AM", "Dec. 2, 2026 at 10:30:00\u202fam", "Wednesday, December 2, 2026 1:30 PM +03", "Wed, 02 Dec 2026 10:30:00 GMT",
		"December 2, 2026, 11:30:00 (UTC+01:00)", "Dec 2, 26 10:30",
	} {
		if got, err := ParseTime(text); !got.Equal(want) || err != nil {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "01/02/2026", "2026-13-02", "2026-12-02 10:30 CET", "46358", "02-Dec-26", "26/12/02", "Dec 2026", "31 Nov 2026", "2026/12/02 13:30 PM"} {
		if got, err := ParseTime(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestSince(t *testing.T) {
	evening := time.Date(2020, 1, 2, 18, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"2020-01-02": evening.Truncate(24 * time.Hour), " 2020-01-02 18:00 ": evening, "2020-01-02t18:00:00": evening,
		"2020-01-02T19:00+01:00": evening, "2020-01-02T18:00:00.5Z": evening.Add(time.Second / 2), "2 Jan 2020 18:00 UTC": evening,
	} {
		if got, err := ParseSince(text); !got.Equal(want) || err != nil {
			t.Errorf("%q: %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "01/02/2020", "2999-01-01"} {
		if got, err := ParseSince(text); err == nil {
			t.Errorf("%q is taken for %v", text, got)
		}
	}
}

func TestText(t *testing.T) {
	for saved, want := range map[string]string{
		"": "", "a": "a", "\xef\xbb\xbfé": "é", "\xff\xfe\xe9\x00\n\x00": "é\n", "\xfe\xff\x00\xe9": "é", "caf\xe9": "caf\xe9",
	} {
		if got, err := io.ReadAll(Text(strings.NewReader(saved))); string(got) != want || err != nil {
			t.Errorf("%q: %q, %v; want %q", saved, got, err, want)
		}
	}
}

func TestAssigned(t *testing.T) {
	for text, want := range map[string]string{
		"v": "v", "# a comment\n'v'\n": "v", "A=1\r\nexport T=\"v\" # mine\r\nB=x=y\r\n": "v", "#T=old\n T = v\nXT=2": "v", "A=1\nT=\nB=2": "",
		"T=v#w": "v#w", "T=1\nT=2": "T=1\nT=2", "A=1": "A=1",
	} {
		if got := Assigned(text, "T"); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}

func TestMonthNames(t *testing.T) {
	for month := time.January; month <= time.December; month++ {
		want := time.Date(2027, month, 2, 0, 0, 0, 0, time.UTC)
		for _, layout := range []string{"2 January 2006", "Jan 2, 2006", "Monday, 2-Jan-2006 3:04 PM", "2006/01/02"} {
			if got, err := ParseTime(want.Format(layout)); !got.Equal(want) || err != nil {
				t.Errorf("%q: %v, %v", want.Format(layout), got, err)
			}
		}
	}
	if got, err := ParseTime("2 Sept 2027"); got.Month() != time.September {
		t.Errorf("Sept: %v, %v", got, err)
	}
}
