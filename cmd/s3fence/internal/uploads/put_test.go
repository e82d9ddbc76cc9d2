package uploads

import "testing"

func TestHTTPDate(t *testing.T) {
	const want = "Wed, 02 Dec 2026 10:00:00 GMT"
	for _, s := range []string{want, "2026-12-02T10:00:00Z", "2026-12-02T12:00:00+02:00", "Wednesday, 02-Dec-26 10:00:00 GMT"} {
		if got, err := httpDate(s); got != want || err != nil {
			t.Errorf("%s: %q, %v", s, got, err)
		}
	}
	if got, err := httpDate("2026-12-02"); got != "Wed, 02 Dec 2026 00:00:00 GMT" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
