package guard_test

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/s3fence/s3fence/guard"
)

// uploadID returns an id of out/k under token 7 with a valid check. more may replace its fields.
func uploadID(more string) string {
	r := guard.Record{Issuer: estateID, Scope: "job", Number: 7, Sequence: 1, WriteID: guard.WriteID{1}, State: guard.Live}
	return checkedUploadID(fmt.Appendf(nil, "%-400s", fmt.Sprintf(`{"k":"7058e592cb2dd7e4","u":"up","r":"%s"%s}`, r, more)))
}

// checkedUploadID returns the id that carries text.
func checkedUploadID(text []byte) string {
	sum := sha256.Sum256(text)
	return base64.RawURLEncoding.EncodeToString(append(sum[:8], text...))
}

// An id leads only to an upload of its key, or to the staging key of its own write.
func TestPartsWithADamagedID(t *testing.T) {
	const staging = ".s3fence/staging/01000000000000000000000000000000"
	inEstate(t, func(e *estate) {
		g := e.guard(nil)
		for more, key := range map[string]string{"": "out/k", `,"s":"root/` + staging + `-x"`: "root/" + staging + "-x"} {
			p, err := g.OpenParts("out/k", uploadID(more))
			e.is(err, nil)
			e.deeplyEqual([]any{p.Number(), p.StoreUpload()}, []any{int64(7), guard.Upload{Key: key, ID: "up"}})
		}
		for _, id := range []string{
			"", uploadID("") + "!", uploadID(`,"c":"yes"`), uploadID(`,"u":""`), uploadID(`,"u":"a\nb"`), uploadID(`,"r":"r1"`),
			uploadID(`,"s":"out/other"`), uploadID(`,"s":".s3fence/profile.json"`), uploadID(`,"s":"out/a` + staging + `"`), uploadID(`,"s":"` + staging + `/a"`),
		} {
			_, err := g.OpenParts("out/k", id)
			e.is(err, guard.ErrNoUpload)
		}
	})
}

// An id without a valid home or issuer gives no token, and least of all that of a shared scope.
func TestPartsWithADamagedToken(t *testing.T) {
	inEstate(t, func(e *estate) {
		p, err := e.guard(nil).OpenParts("out/k", uploadID(`,"h":"nowhere"`))
		e.is(err, nil)
		shared, err := guard.NewToken(estateID, "job", 7)
		e.is(err, nil)
		e.deeplyEqual(p.BegunWith(shared, nil) || p.BegunWith(guard.Token{}, nil), false)
		_, want := shared.Exclusive("nowhere")
		_, err = p.SendPart(e.Context(), 1, strings.NewReader("x"), 1)
		e.deeplyEqual(err, want)
		_, err = p.Complete(e.Context(), nil, nil)
		e.deeplyEqual(err, want)

		noIssuer := guard.Record{Scope: "job", Number: 7, Sequence: 1, State: guard.Live}
		p, err = e.guard(nil).OpenParts("out/k", uploadID(`,"r":"`+noIssuer.String()+`"`))
		e.is(err, nil)
		e.deeplyEqual(p.BegunWith(guard.Token{}, nil), false)
	})
}

// An older release knows of an id only whether there are tags. They are then read from the staged object.
func TestPartsWithAnIDThatLacksItsTags(t *testing.T) {
	inEstate(t, func(e *estate) {
		g := e.guard(nil)
		tags := map[string]string{"a": "b"}
		u := e.programUpload(g, &guard.PutOptions{Stage: true, Tags: tags})
		id, err := base64.RawURLEncoding.DecodeString(u.ID())
		e.is(err, nil)
		var fields map[string]any
		e.is(json.Unmarshal(id[8:], &fields), nil)
		e.deeplyEqual(fields["q"], "a=b")
		delete(fields, "q")
		text, err := json.Marshal(fields)
		e.is(err, nil)
		u.Parts, err = g.OpenParts("out/k", checkedUploadID(text))
		e.is(err, nil)
		u.completes(nil, nil)
		e.deeplyEqual(e.store.Newest("out/k").Tags, tags)
	})
}
