package wire

import (
	"errors"
	"net/http"
	"testing"
	"time"
)

func TestWhatAnyStoreRefuses(t *testing.T) {
	for code, want := range map[string]bool{
		"BadDigest": true, "InvalidDigest": true, "XAmzContentSHA256Mismatch": true, "IncompleteBody": true,
		"MalformedTrailerError": true, "RequestTimeTooSkewed": true,
		"AccessDenied": false, "InvalidAccessKeyId": false, "SignatureDoesNotMatch": false, "InvalidRequest": false,
	} {
		if got := (&Error{Code: code}).AnyStoreRefuses(); got != want {
			t.Errorf("%s: %t", code, got)
		}
	}
	_, err := read(presigned(t, http.MethodGet, nil, "60", now), now.Add(time.Hour))
	if e, ok := errors.AsType[*Error](err); !ok || e.Status != http.StatusForbidden || e.Code != "AccessDenied" || !e.AnyStoreRefuses() {
		t.Errorf("an expired URL: %#v", err)
	}
}
