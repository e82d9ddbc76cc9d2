package main

import (
	"strings"
	"testing"
)

func TestNoMessageShowsTheSecretOfAURL(t *testing.T) {
	t.Parallel()
	env := map[string]string{"S3FENCE_LOCAL": t.TempDir()}
	for _, url := range []string{
		"s3://AKIA:hunter2@demo/out/", "s3://AKIA:wJalr/hunter2/x@demo/out/", "s3a://AKIA:hunter/2@demo/out/", "s3:/AKIA:hunter2@demo/out/",
		"https://demo.example/k?X-Amz-Signature=hunter2",
	} {
		check := func(env map[string]string, line string) {
			t.Helper()
			code, said := call(t, env, nil, strings.Fields(strings.ReplaceAll(line, "URL", url))...)
			if code == 0 || strings.Contains(said, "hunter") || strings.Contains(said, "AKIA") || strings.Contains(said, "wJalr") {
				t.Errorf("%s with %s: exit code %d: %s", line, url, code, said)
			}
		}
		for _, line := range []string{
			"URL", "version URL", "help URL", "ls --json URL", "get URL f", "cp URL s3://demo/k", "put --scope s - URL", "token issue URL",
			"put --scope URL - s3://demo/k", "put --timeout URL -", "put --token URL -", "put --scope s --from-command URL -- true",
			"init --scope s --issuer URL", "init --scope s --exclusive=URL", "status --root URL", "token reconcile --all --scan URL",
			"run URL -- true", "run -- URL", "run --scope s -- URL", "run s3://demo/out/ --read-bucket URL -- true",
			"serve URL", "serve --scope s --also URL", "serve --scope s --also t=URL", "python-worker --scope s -- URL",
		} {
			check(env, line)
		}
		for _, variable := range []string{"S3FENCE_SCOPE", "S3FENCE_ROOT", "S3FENCE_ISSUER", "S3FENCE_LOCAL"} {
			check(map[string]string{"S3FENCE_LOCAL": env["S3FENCE_LOCAL"], variable: url}, "status --json")
		}
	}
}

func TestServeShowsNoArgumentOfAJob(t *testing.T) {
	t.Parallel()
	env := map[string]string{"S3FENCE_LOCAL": t.TempDir()}
	for _, job := range [][]string{{"PGPASSWORD=hunter2", "psql"}, {"./dump --password=hunter2"}, {"dump", "--ttl", "hunter2"}} {
		for _, serve := range []string{"serve --json", "serve --scope s s3://demo/out/"} {
			if code, said := call(t, env, nil, append(strings.Fields(serve), job...)...); code != 2 || strings.Contains(said, "hunter2") {
				t.Errorf("%s %q: exit code %d: %s", serve, job, code, said)
			}
		}
	}
}
