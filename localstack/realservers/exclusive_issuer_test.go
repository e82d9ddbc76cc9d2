package realservers

import (
	"testing"

	"github.com/s3fence/s3fence/issuer/issuertest"
)

func TestExclusiveCounters(t *testing.T) {
	for name, start := range dynamoServers {
		t.Run(name, func(t *testing.T) { issuertest.RunExclusive(t, harness(t, start(t))) })
	}
}
