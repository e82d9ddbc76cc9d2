package main

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/loopback"
)

// On AWS, init runs no store test, and must still notice these settings.
func TestInitNoticesSettingsWithoutAStoreTest(t *testing.T) {
	const (
		replicated = "<ReplicationConfiguration><Rule><Status>Enabled</Status></Rule></ReplicationConfiguration>"
		versioned  = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
		archiving  = "<LifecycleConfiguration><Rule><ID>cold</ID><Status>Enabled</Status><Filter><ObjectSizeGreaterThan>1</ObjectSizeGreaterThan></Filter>" +
			"<Transition><Days>90</Days><StorageClass>DEEP_ARCHIVE</StorageClass></Transition></Rule></LifecycleConfiguration>"
		oneSide = "write on one side only"
	)
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "k", "AWS_SECRET_ACCESS_KEY": "s", "AWS_REGION": "us-east-1", "AWS_SESSION_TOKEN": "", "AWS_PROFILE": "",
		"AWS_CONFIG_FILE": "nofile", "AWS_SHARED_CREDENTIALS_FILE": "nofile", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	for _, tt := range []struct {
		flags, setting, document string
		code                     int
		says                     string
	}{
		{"--workers --scope s3://data/out/", "replication", replicated, 0, oneSide},
		{"--workers --scope two s3://data/a/ s3://data/b/", "replication", replicated, 0, oneSide},
		{"--scope s3://data/out/", "replication", replicated, 0, oneSide},
		{"--workers --scope s3://data/out/", "versioning", versioned, 0, "keep the counter of a busy scope in DynamoDB"},
		{"--workers --scope s3://data/out/", "lifecycle", archiving, 15, `the lifecycle rule "cold" archives`},
	} {
		store := new(memoryS3).clone()
		server := loopback.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has(tt.setting) {
				fmt.Fprint(w, tt.document)
				return
			}
			body, _ := io.ReadAll(r.Body)
			store.serve(w, r, body)
		}))
		env := map[string]string{"S3FENCE_NO_PROOF": "1", "S3FENCE_ISSUER": "s3://data"}
		code, said := call(t, env, nil, strings.Fields("init --endpoint-url "+server.URL+" "+tt.flags)...)
		server.Close()
		if code != tt.code || strings.Count(said, tt.says) != 1 || (code != 0 && len(store.objects) > 0) {
			t.Errorf("%s with %s: exit code %d, %d objects: %s", tt.flags, tt.setting, code, len(store.objects), said)
		}
	}
}
