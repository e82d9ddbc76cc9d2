package s3text

import "testing"

func TestCmdWord(t *testing.T) {
	for arg, want := range map[string]string{
		``:              `""`,
		`C:\out\a.csv`:  `C:\out\a.csv`,
		`C:\My Files\`:  `"C:\My Files\\"`,
		`s3://b/it's&a`: `"s3://b/it's&a"`,
		`50% off`:       `"50% off"`,
		`%PATH%`:        `^%"PATH"^%`,
		`a"&b`:          `"a"\^""&b"`,
	} {
		if got := CmdWord(arg); got != want {
			t.Errorf("CmdWord(%s) = %s, want %s", arg, got, want)
		}
	}
}
