package redact

import (
	"cmp"
	"testing"
)

func TestURL(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]string{ // "" means unchanged
		"s3://AKIA:secret@b/k":              "s3://b/k",
		"s3://AKIA:wJalr/K7MD/bPx+@b/k":     "s3://b/k",
		"s3://AKIA:abc/def@b/k":             "s3://b/k",
		"s3://AKIA:/abc@b/k":                "s3://b/k",
		"s3://admin:wJalr/K7MD@b/k":         "s3://b/k",
		"s3://admin:sec@ret@b":              "s3://b",
		"s3://AKIA@b/k":                     "s3://b/k",
		"S3A://AKIA:a/b@b/k?x":              "S3A://b/k?x",
		"s3:/AKIA:a/b@b/k":                  "s3:/b/k",
		"AKIA:a/b@host:9000":                "host:9000",
		"http://KEY:123/abc@host:9000":      "http://host:9000",
		"http://KEY:a#b@host":               "http://host",
		"http://KEY:a?b@host":               "http://...",
		"https://host/k?by=a@b&sig=secret":  "https://...",
		"https://u:p@host/k?sig=secret":     "https://host/k?...",
		"jdbc:postgresql://u:p@host/db":     "jdbc:postgresql://host/db",
		"s3://b/a:b@c?d#e":                  "",
		"s3://b/https://user:password@host": "",
		"s3://tenant:bucket/me@example.com": "",
		"https://host/icon@2x.png":          "",
		"http://[::1]:9000/":                "",
		"name@2?":                           "",

		"s3://arn:aws:s3:eu-west-1:123456789012:accesspoint/name/a@b": "",
	} {
		if got := URL(url); got != cmp.Or(want, url) {
			t.Errorf("%s: got %s, want %s", url, got, cmp.Or(want, url))
		}
	}
}

func TestArgument(t *testing.T) {
	t.Parallel()
	for arg, want := range map[string]string{ // "" means unchanged
		"--also=logs=s3a://AKIA:a/b@b/k": "--also=logs=s3a://b/k",
		" s3://AKIA:a/b@b":               " s3://b",
		"s3://b/from=https://u:p@h/?q":   "",
		"./https://host/page?1":          "",
		`C:/dir/a@b`:                     "",
		"a:b@c":                          "",
	} {
		if got := Argument(arg); got != cmp.Or(want, arg) {
			t.Errorf("%s: got %s, want %s", arg, got, cmp.Or(want, arg))
		}
	}
}
