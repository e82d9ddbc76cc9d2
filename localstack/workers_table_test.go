package localstack_test

import (
	"testing"

	"github.com/s3fence/s3fence/internal/testhelp/issuersuite"
)

func TestWorkerTableConformance(t *testing.T) {
	dir := t.TempDir()
	issuersuite.RunWorkers(t, issuersuite.Harness{Open: func(t *testing.T) issuersuite.Issuer { return openLocal(t, dir, nil) }})
}
