package awsenv

import (
	"log/slog"
	"strings"
	"testing"
)

func TestWarningOfS3Endpoint(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		value, store string
		want         bool
	}{
		{"http://minio:9000", "http://minio:9000", true},
		{"http://MinIO:9000/\r", "http://minio:9000", true},
		{"minio:9000", "http://minio:9000", true},
		{"store.example:443", "https://store.example", true},
		{"https://s3.eu-west-1.amazonaws.com", "aws", true},
		{"s3.amazonaws.com", "aws", true},
		{"http://minio:9001", "http://minio:9000", false},
		{"http://minio:9000", "aws", false},
		{"", "aws", false},
	} {
		var said strings.Builder
		env := Env{"S3_ENDPOINT=" + tt.value}
		o := Options{URL: "http://127.0.0.1:1", Store: tt.store, Log: slog.New(slog.NewTextHandler(&said, nil))}
		warnOfVariables(t.Context(), &env, o)
		pointAt(&env, o)
		if strings.Contains(said.String(), "TensorBoard") != tt.want || env.Get("S3_ENDPOINT") != tt.value {
			t.Errorf("%+v: the log has %q, and the variable is %q", tt, &said, env.Get("S3_ENDPOINT"))
		}
	}
}
