package site_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/site"
)

// A standby, or a job that computes first, may write days after its site has read the profile.
func TestLateFirstWriteAsksTheStoreAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unproven := smithyhttp.ClientDoFunc(func(*http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			w.WriteHeader(http.StatusNotFound)
			_, err := io.WriteString(w, "<Error><Code>NoSuchKey</Code></Error>")
			return w.Result(), err
		})
		at := site.New(site.Site{Bucket: func(_ context.Context, name string) (site.Bucket, error) {
			return site.Remote(s3.New(s3.Options{Region: "r", BaseEndpoint: new("http://store.test"), HTTPClient: unproven}), name, nil)
		}})
		toTest, err := at.StoreToTest(t.Context(), "bucket")
		if err != nil {
			t.Fatal(err)
		}
		toTest.Passed(engine.Profile{Pass: true})
		for _, want := range []error{nil, engine.ErrStoreUnsafe} {
			g, err := at.Guard(t.Context(), "bucket")
			if err != nil {
				t.Fatal(err)
			}
			if err := g.CheckStore(t.Context(), false); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			time.Sleep(time.Minute)
		}
	})
}
