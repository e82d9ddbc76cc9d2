package engine

import (
	"encoding/json"
	"flag"
	"io"
	"os"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/base/rules"
	"github.com/s3fence/s3fence/internal/testhelp/golden"
)

var updateVectors = flag.Bool("vectors.update", false, "rewrite docs/vectors.json, from what the code does")

const vectorsFile = "../../docs/vectors.json"

// vectors is the content of docs/vectors.json, for checking a guard in another language.
type vectors struct {
	About   string         `json:"about"`
	Records []recordVector `json:"records"`
	// Signed is generated and checked by package s3store.
	Signed json.RawMessage `json:"signed_requests"`
}

type recordVector struct {
	Text     string `json:"fence_token"`
	Issuer   string `json:"issuer,omitempty"`
	Scope    string `json:"scope,omitempty"`
	Token    int64  `json:"token,omitempty"`
	Sequence int64  `json:"sequence,omitempty"`
	WriteID  string `json:"write_id,omitempty"`
	State    string `json:"state,omitempty"`
	Why      string `json:"refused_because,omitempty"`
}

func TestVectors(t *testing.T) {
	file, err := os.ReadFile(vectorsFile)
	if err != nil {
		t.Fatal(err)
	}
	var have vectors
	if err := json.Unmarshal(file, &have); err != nil {
		t.Fatal(err)
	}
	want := have
	if len(have.Records) < 4 {
		t.Fatal("vectors are missing")
	}
	want.Records = nil
	for _, v := range have.Records {
		r, err := ParseRecord(v.Text)
		if err != nil {
			want.Records = append(want.Records, recordVector{Text: v.Text, Why: err.Error()})
			continue
		}
		if r.String() != v.Text {
			t.Errorf("%s is written as %s", v.Text, r)
		}
		want.Records = append(want.Records, recordVector{v.Text, r.Issuer.String(), r.Scope, r.Number, r.Sequence, r.WriteID.String(), r.State.String(), ""})
	}
	golden.JSON(t, vectorsFile, want, *updateVectors)
}

// A fenceVector is the object of an exclusive fence.
type fenceVector struct {
	Body     string            `json:"body"`
	Metadata map[string]string `json:"metadata"`
}

// A claimVector is a fence, read at Date, and what the claim of token 49 makes of it.
type claimVector struct {
	About string      `json:"about"`
	Date  time.Time   `json:"date"`
	Fence fenceVector `json:"fence"`
	Next  fenceVector `json:"after_the_claim"`
	// From is the first date at which the new owner may read and write.
	From time.Time `json:"possible_from"`
}

func TestVectorsExclusive(t *testing.T) {
	date := time.Date(2026, 1, 2, 3, 0, 0, 0, time.UTC)
	at := func(seconds int) time.Time { return date.Add(time.Duration(seconds) * time.Second) }
	issuer := IssuerID{0x8c, 0x1d, 0x0f, 0x2a, 0xb6, 0x4e, 0x97, 0xd3}
	stored := func(s *ExclusiveScope, nonce byte) fenceVector {
		req := s.request(Limit{From: date, For: rules.StandardBounds().T}, WriteID{15: nonce})
		b, err := io.ReadAll(req.Body.Reader())
		if err != nil {
			t.Fatal(err)
		}
		return fenceVector{string(b), req.Headers.Metadata}
	}
	all := struct {
		About  string            `json:"about"`
		Tokens map[string]string `json:"tokens_by_home"`
		Claims []claimVector     `json:"claims"`
	}{About: "Test vectors of exclusive scopes, for docs/internals/protocol.md. Dates are the store's. Token 49 claims each fence.", Tokens: map[string]string{}}
	for _, home := range []string{"s3://bucket/", "s3://bucket/a:b/é/"} {
		tok, err := partialToken(issuer, "nightly/report", 48, "").Exclusive(home)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := ParseToken(tok.String()); err != nil || back != tok {
			t.Errorf("%s is read as %s, %v", tok, back, err)
		}
		all.Tokens[home] = tok.String()
	}
	permit := func(holder byte, until int) Permit {
		return Permit{Holder: WriteID{15: holder}.String(), Name: "host pid 12", Until: at(until)}
	}
	for _, tt := range []struct {
		about string
		fence ExclusiveScope
		wait  int
	}{
		{"the owner has released its permit", ExclusiveScope{}, 0},
		{"the owner has just renewed its permit", ExclusiveScope{Permits: []Permit{permit(1, 30)}}, 166},
		{"the latest of several permits counts", ExclusiveScope{Permits: []Permit{permit(1, 10), permit(2, -20)}, SharedUntil: at(5)}, 146},
		{"the shared permit", ExclusiveScope{SharedUntil: at(20)}, 156},
		{"a permit is dead only after its last second", ExclusiveScope{Permits: []Permit{permit(1, -135)}}, 1},
		{"a dead permit", ExclusiveScope{Permits: []Permit{permit(1, -300)}}, 0},
		{"the owner was itself still waiting", ExclusiveScope{Quiet: at(100), WaitsFor: "token 47"}, 101},
		{"a former owner has given way, and left quiet as it was", ExclusiveScope{Quiet: at(165), WaitsFor: "token 47", floor: &Permit{Holder: floorHolder}}, 0},
		{"the floor outlasts a former owner's permit", ExclusiveScope{
			Quiet: at(165), WaitsFor: "token 47", former: []Permit{permit(1, 0)}, floor: &Permit{Holder: floorHolder, Name: "token 46", Until: at(10)},
		}, 146},
	} {
		f := tt.fence
		f.Scope, f.Issuer, f.Number, f.Owns = "nightly/report", issuer, 48, []string{"s3://bucket/reports/"}
		v := claimVector{About: tt.about, Date: date, Fence: stored(&f, 7), From: date}
		read, err := parseExclusive(f.Scope, Object{Date: date, Headers: Headers{Metadata: v.Fence.Metadata}}, []byte(v.Fence.Body), rules.StandardBounds())
		if err != nil {
			t.Fatal(err)
		}
		read.applyClaim(49, rules.StandardBounds())
		if w := new(holder).quietWait(read); w != nil {
			v.From = w.Until
		}
		if !v.From.Equal(at(tt.wait)) {
			t.Errorf("%s: possible after %s, want %d s", tt.about, v.From.Sub(date), tt.wait)
		}
		v.Next = stored(read, 8)
		all.Claims = append(all.Claims, v)
	}
	golden.JSON(t, "../../docs/vectors-exclusive.json", all, *updateVectors)
}
