package policy_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/internal/policy"
)

// statementsOf returns the statements of docs without their Sids, sorted. Each document must fit a managed policy.
func statementsOf(t *testing.T, docs []policy.Document) (all []string) {
	t.Helper()
	for _, d := range docs {
		text, err := d.MarshalJSON()
		if err != nil || len(text) > 6144 {
			t.Fatalf("%s has %d characters: %v", d.Name, len(text), err)
		}
		parse(t, text)
		var doc struct{ Statement []map[string]any }
		decode(t, text, &doc)
		for _, s := range doc.Statement {
			delete(s, "Sid")
			text, _ := json.Marshal(s) // it was decoded from JSON
			all = append(all, string(text))
		}
	}
	slices.Sort(all)
	return all
}

// CloudFormation generates bucket names of 63 characters, and a policy has the name in every ARN.
func TestOneScopeWithLongNames(t *testing.T) {
	const long = "convertstack-uploadsbucket5e5e9b64-1a2b3c4d5e6f7g8h9i0j1k2l3m4n"
	for name, tt := range map[string]struct {
		prefix string
		keys   []string
		want   string
	}{
		"a long bucket":     {"derived/thumbnails/", nil, "writer"},
		"and a KMS key":     {"derived/thumbnails/", configs()["whole-bucket"].KMSKeys, "writer"},
		"and a long prefix": {strings.Repeat("x", 150) + "/", nil, "writer writer-denials"},
	} {
		t.Run(name, func(t *testing.T) {
			docs, notes := documents(t, policy.Config{
				Bucket: long, Prefix: tt.prefix, Scopes: []string{"s3://" + long + "/" + tt.prefix},
				Table: "s3fence", URLsInTable: true, Region: "eu-central-1", KMSKeys: tt.keys,
			}, policy.Writer)
			var names []string
			for _, d := range docs {
				names = append(names, d.Name)
			}
			if got := strings.Join(names, " "); got != tt.want || strings.Contains(strings.Join(notes, "\n"), "attach both") != (len(docs) > 1) {
				t.Errorf("the documents are %q, and the notes %q", got, notes)
			}
			usual := configs()["url-table"]
			usual.KMSKeys = tt.keys
			short, _ := documents(t, usual, policy.Writer)
			if got, want := statementsOf(t, docs), statementsOf(t, short); len(got) != len(want) {
				t.Errorf("%d statements, but %d with short names", len(got), len(want))
			}
		})
	}
}
