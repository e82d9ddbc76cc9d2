package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	miniocreds "github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/s3fence/s3fence/gateway"
	"github.com/s3fence/s3fence/guard"
	"github.com/s3fence/s3fence/localstack/servers/serverstest"
	"github.com/s3fence/s3fence/s3store"
	"github.com/s3fence/s3fence/s3store/policy"
	"github.com/s3fence/s3fence/s3store/policy/policytest"
)

// The policies from s3fence policy allow everything a gateway does, including a staged upload,
// and no staged data remains.
func TestPolicyAllowsGateway(t *testing.T) {
	m := serverstest.SharedMinIO(t)
	for name, prefix := range map[string]string{"a prefix": "reports/", "the whole bucket": ""} {
		t.Run(name, func(t *testing.T) {
			w := minioWorld(t, m, openLocal(t), false)
			c := policy.Config{Bucket: w.bucket, Prefix: prefix, Scopes: []string{"scope"}, Admins: []string{"arn:aws:iam::111122223333:role/admin"}}
			docs, _, err := policy.Documents(c, policy.Bucket)
			if err != nil {
				t.Fatal(err)
			}
			// The writer's own policy, in MinIO's dialect. For a whole bucket it would allow
			// less there.
			may := []byte(`{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": ["s3:*"], "Resource": ["arn:aws:s3:::*"]}]}`)
			if prefix != "" {
				c.Dialect = policy.MinIO
				own, _, err := policy.Documents(c, policy.Writer)
				if err != nil {
					t.Fatal(err)
				}
				if may, err = own[0].MarshalJSON(); err != nil {
					t.Fatal(err)
				}
			}
			role, err := miniocreds.NewSTSAssumeRole(m.URL, miniocreds.STSAssumeRoleOptions{AccessKey: m.AccessKey, SecretKey: m.SecretKey, Policy: string(may), DurationSeconds: 3600})
			if err != nil {
				t.Fatal(err)
			}
			v, err := role.GetWithContext(&miniocreds.CredContext{Client: http.DefaultClient})
			if err != nil {
				t.Fatal(err)
			}
			p := policytest.NewProxy(t, m.URL, nil, docs[0].JSON())
			client := serverstest.S3Client(serverstest.At(m, p.URL))
			o := client.Options()
			o.Credentials = credentials.NewStaticCredentialsProvider(v.AccessKeyID, v.SecretAccessKey, v.SessionToken)
			client = s3.New(o)
			w.store, w.forward = s3store.New(client, w.bucket, nil), s3store.NewForwarder(client, w.bucket, nil)

			program := w.owner(t, func(o *gateway.Options) { o.Scopes[0].Prefix = prefix })
			large := strings.Repeat("large ", 2<<20)
			for range 2 {
				if _, err := program.put("reports/small", "small"); err != nil {
					t.Error(err)
				}
				up := program.begin("reports/large")
				if _, err := up.complete(up.part(1, large), up.part(2, "end")); err != nil {
					t.Error(err)
				}
			}
			program.holds("reports/large", large+"end")
			if _, err := program.CopyObject(t.Context(), &s3.CopyObjectInput{Bucket: &w.bucket, Key: aws.String("reports/copy"), CopySource: aws.String(w.bucket + "/reports/large")}); err != nil {
				t.Error(err)
			}
			program.holds("reports/copy", large+"end")
			if _, err := program.DeleteObject(t.Context(), &s3.DeleteObjectInput{Bucket: &w.bucket, Key: aws.String("reports/copy")}); err != nil {
				t.Error(err)
			}
			if out, err := program.ListObjectsV2(t.Context(), &s3.ListObjectsV2Input{Bucket: &w.bucket, Prefix: aws.String("reports/")}); err != nil || len(out.Contents) != 2 {
				t.Errorf("%+v, %v", out, err)
			}
			if d := p.Denied(); len(d) > 0 {
				t.Errorf("denied: %q", d)
			}
			staged := guard.RootKey("", "staging/")
			if out, err := serverstest.S3Client(m).ListObjectsV2(context.Background(), &s3.ListObjectsV2Input{Bucket: &w.bucket, Prefix: &staged}); err != nil || len(out.Contents) > 0 {
				t.Errorf("left: %+v, %v", out.Contents, err)
			}
			if asked := strings.Join(p.Actions(), " "); !strings.Contains(asked, "s3:DeleteObject") {
				t.Errorf("nothing staged was deleted: %s", asked)
			}
		})
	}
}
