package s3store

import (
	"encoding/json"
	"flag"
	"maps"
	"net/url"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
)

var updateVectors = flag.Bool("vectors.update", false, "rewrite the signed requests of docs/vectors.json")

const vectorsFile = "../docs/vectors.json"

// A signedVector is a request with a limit, signed with exampleKeys for us-east-1.
type signedVector struct {
	About   string            `json:"about"`
	Method  string            `json:"method"`
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers"`
	From    time.Time         `json:"from"`
	Seconds int               `json:"seconds"`
	// Query is what is signed and sent.
	Query string `json:"query"`
	// Names are the headers that the signature covers, host among them.
	Names string `json:"signed_headers"`
}

// TestVectors signs the requests of docs/vectors.json, a PUT and a completion.
func TestVectors(t *testing.T) {
	file, err := os.ReadFile(vectorsFile)
	if err != nil {
		t.Fatal(err)
	}
	var all struct {
		About   json.RawMessage `json:"about"`
		Records json.RawMessage `json:"records"`
		Signed  []signedVector  `json:"signed_requests"`
	}
	if err := json.Unmarshal(file, &all); err != nil {
		t.Fatal(err)
	}
	if len(all.Signed) < 2 {
		t.Fatal("vectors are missing")
	}
	for i, v := range all.Signed {
		headers := map[string]string{"User-Agent": "anything"} // not signed
		maps.Copy(headers, v.Headers)
		r := exampleRequest(t, v.Method, v.URL, headers)
		out, err := limited(r, exampleKeys, engine.Limit{From: v.From, For: time.Duration(v.Seconds) * time.Second}, new(payloadForm))
		if err != nil {
			t.Fatal(err)
		}
		q, err := url.ParseQuery(out.URL.RawQuery)
		if err != nil {
			t.Fatal(err)
		}
		all.Signed[i].Query, all.Signed[i].Names = out.URL.RawQuery, q.Get("X-Amz-SignedHeaders")
		for _, name := range slices.Sorted(maps.Keys(v.Headers)) {
			if out.Header.Get(name) != v.Headers[name] {
				t.Errorf("%s: header %s is no header any more", v.About, name)
			}
		}
	}
	golden.JSON(t, vectorsFile, all, *updateVectors)
}
