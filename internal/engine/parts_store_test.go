package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/s3fence/s3fence/internal/engine"
	"github.com/s3fence/s3fence/internal/testhelp/mems3"
)

// A streamed part whose ETag is not its MD5 counts as intact only if the profile says that ETags are random.
func TestStreamedPartWithARandomETag(t *testing.T) {
	const large = engine.DefaultPartSize + 1
	notMD5 := engine.NotMD5Error{ETag: "random"}
	random := passingWith(engine.Profile{UniqueETags: true})
	reads := 0
	afterAnOutage := func(ctx context.Context) (engine.Profile, error) {
		if reads++; reads == 1 {
			return engine.Profile{}, errNoAnswer
		}
		return random(ctx)
	}
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		id := e.programUpload(e.guard(nil), nil).ID()
		for _, c := range []struct {
			profile        engine.ProfileSource
			response, want error
		}{
			{random, notMD5, nil},
			{afterAnOutage, notMD5, nil},
			{random, errNoAnswer, errNoAnswer},
			{passingWith(engine.Profile{}), notMD5, notMD5},
			{func(context.Context) (engine.Profile, error) { return engine.Profile{UniqueETags: true}, nil }, notMD5, notMD5},
		} {
			p, err := engine.New(partStreamTaker{partTaker{e.store}, c.response}, &engine.Options{Profile: c.profile}).OpenParts("out/k", id)
			e.is(err, nil)
			part, err := p.SendPart(e.Context(), 2, zeros{}, large)
			if e.is(err, c.want); err == nil {
				e.deeplyEqual(part, engine.Part{Number: 2, ETag: "random", Size: large})
			}
		}
	})
}

// An uploadNotifier is a bucket that notifies only of completed uploads.
type uploadNotifier struct{ *mems3.Store }

func (uploadNotifier) NotificationRules(context.Context) ([]engine.NotificationRule, error) {
	return []engine.NotificationRule{{Destination: "queue", Events: []string{string(engine.EventParts)}}}, nil
}

// A small staged object is copied with a PUT, which such a bucket would not report.
func TestStagedPartsKeepTheirEvent(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		u := e.programUpload(engine.New(uploadNotifier{e.store}, nil), &engine.PutOptions{Stage: true})
		var ops []string
		e.store.Before = func(op, key string) error {
			if key == "out/k" && (op == "put" || op == "complete") {
				ops = append(ops, op)
			}
			return nil
		}
		_, err := u.Complete(e.Context(), u.sent, &engine.PutOptions{Event: engine.EventParts})
		if !errors.Is(err, engine.ErrMissedEvent) || len(ops) > 0 {
			e.Errorf("%v, after %q", err, ops)
		}
	})
}

// A profile that has expired, and fails when it is read again, no longer says that ETags are random.
func TestStreamedPartAfterItsProfileHasFailed(t *testing.T) {
	withExclusiveFixture(t, func(e *exclusiveFixture) {
		notMD5, profile := engine.NotMD5Error{ETag: "random"}, engine.Profile{Pass: true, UniqueETags: true}
		o := &engine.Options{Profile: func(context.Context) (engine.Profile, error) { return profile, nil }}
		p, err := engine.New(partStreamTaker{partTaker{e.store}, notMD5}, o).OpenParts("out/k", e.programUpload(e.guard(nil), nil).ID())
		e.is(err, nil)
		e.is(errorOf(p.SendPart(e.Context(), 1, zeros{}, engine.DefaultPartSize+1)), nil)
		profile.Pass = false
		time.Sleep(2 * time.Minute)
		e.is(errorOf(p.SendPart(e.Context(), 2, zeros{}, engine.DefaultPartSize+1)), notMD5)
	})
}
