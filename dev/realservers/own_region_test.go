package realservers

import (
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/s3fence/s3fence"
	"github.com/s3fence/s3fence/internal/testhelp/servers/serverstest"
	"github.com/s3fence/s3fence/localstack/fencetest"
)

func TestOwnerClientHasTheCallersRegion(t *testing.T) {
	t.Parallel()
	base := serverstest.S3Client(serverstest.SharedMinIO(t))
	bucket := fencetest.Bucket(t, base)
	for _, want := range []string{"eu-west-3", "eusc-de-east-1", "aws-global", "auto"} {
		client := s3.New(base.Options(), func(o *s3.Options) { o.Region = want })
		owner, err := s3fence.Own(t.Context(), client, "s3://"+bucket+"/out/", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := owner.Client().Options().Region; got != want {
			t.Errorf("got the Region %s, want %s", got, want)
		}
		if _, err := owner.Client().PutObject(owner.Context(), &s3.PutObjectInput{Bucket: &bucket, Key: new("out/k"), Body: strings.NewReader(want)}); err != nil {
			t.Errorf("%s: %v", want, err)
		}
		if err := owner.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
