package e2e

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
)

func TestPublicBucket(t *testing.T) {
	t.Parallel()
	p := aPointerUser(t, serverstest.SharedMinIO(t), serverstest.SharedDynalite(t))
	client := serverstest.S3Client(p.minio)
	setPolicy := func(more string) {
		policy := fmt.Sprintf(`{"Version": "2012-10-17", "Statement": [
			{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::%s/*"}%s]}`, p.bucket, more)
		_, err := client.PutBucketPolicy(t.Context(), &s3.PutBucketPolicyInput{Bucket: &p.bucket, Policy: &policy})
		p.check(err)
	}
	existing := p.in("existing/")
	existing.do(0, "", "put", "")
	setPolicy("")

	const refused = "lets everybody read.*#hiding-s3fence-from-the-public"
	p.do(15, refused, "put", "")
	p.do(15, refused, "init", p.bucket)
	p.run(t, 15, refused, "init", "--issuer", "dynamodb://"+p.bucket, "--scope", "named", "--exclusive", p.scope)
	p.run(t, 15, refused, "init", "--issuer", "dynamodb://"+p.bucket, "--workers", "--scope", "thumbnails", p.url+"thumbnails/")
	if _, err := client.HeadObject(t.Context(), &s3.HeadObjectInput{Bucket: &p.bucket, Key: new(engine.ScopeKey("", "counters", p.name()))}); err == nil {
		t.Error("a refused scope has a counter or a pointer")
	}

	// Scopes that exist and numbered scopes are not refused.
	existing.do(0, "", "init", "")
	existing.do(0, "", "put", "")
	p.in("site/").do(0, "", "put --number 1", "")

	// The manual's fix.
	note := p.run(t, 0, "", "policy", p.url, "--role", "reader", "--for", "minio")
	setPolicy("," + submatch(t, `add this statement to the bucket's policy: (\{.*\})`, note))
	p.do(0, "", "put", p.bucket)
	for key, want := range map[string]int{"out/k": http.StatusOK, engine.ScopeKey("", "claims", p.name()): http.StatusForbidden} {
		request, err := http.NewRequestWithContext(t.Context(), http.MethodHead, p.minio.URL+"/"+p.bucket+"/"+key, nil)
		p.check(err)
		response, err := http.DefaultClient.Do(request)
		p.check(err)
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("an anonymous reader of %s gets %s", key, response.Status)
		}
	}
}
