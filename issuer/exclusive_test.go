package issuer_test

import (
	"testing"

	"github.com/s3fence/s3fence/issuer"
	"github.com/s3fence/s3fence/issuer/issuertest"
)

func TestExclusiveConformance(t *testing.T) {
	t.Parallel()
	l := openLocal(t, nil)
	for name, open := range map[string]func(*testing.T) issuertest.Issuer{
		"embedded": func(*testing.T) issuertest.Issuer { return l },
		"S3":       func(*testing.T) issuertest.Issuer { return issuer.NewS3(l.Store("counters"), "team") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			issuertest.RunExclusive(t, issuertest.Harness{Open: open})
		})
	}
}
